// The example site's back end. It serves the page, and mints a token for the session's user.
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { mintToken } from './mint.mjs';

// The defaults match `make demo` and `likewise serve --dev-secret`.
const api = process.env.LIKEWISE_URL ?? 'http://127.0.0.1:8080';
const secret = process.env.LIKEWISE_JWT_SECRET ?? 'likewise-development-secret-known-to-everybody';
const port = process.env.PORT ?? 3000;
const files = new Map([['/', ['index.html', 'text/html']], ['/likes.js', ['likes.js', 'text/javascript']]]);

// Replace this function and /login with your site's login. Here a visitor can choose any name.
const sessionUser = (request) => request.headers.cookie?.match(/(?:^|; )example_user=(\w+)/)?.[1];

createServer((request, response) => {
  const [path, query] = request.url.split('?');
  if (!/^(127\.0\.0\.1|localhost):\d+$/.test(request.headers.host)) {
    response.writeHead(421).end(); // DNS rebinding would let any web page use the login
  } else if (path === '/session') {
    const user = sessionUser(request);
    response.writeHead(200, { 'Content-Type': 'application/json', 'Cache-Control': 'no-store' });
    response.end(JSON.stringify({ api, user, token: user && mintToken(user, secret) }));
  } else if (path === '/login') {
    const user = query?.match(/^user=(\w+)$/)?.[1] ?? ''; // no name logs out
    response.writeHead(303, { Location: '/', 'Set-Cookie': `example_user=${user}; HttpOnly; SameSite=Lax` }).end();
  } else if (files.has(path)) {
    const [name, type] = files.get(path);
    response.writeHead(200, { 'Content-Type': type }).end(readFileSync(new URL(name, import.meta.url)));
  } else {
    response.writeHead(404).end();
  }
}).listen(port, '127.0.0.1', () => console.log(`Open http://127.0.0.1:${port} (it calls Likewise at ${api})`));
