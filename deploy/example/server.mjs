// The example site's back end. It serves the page, mints a token for the session's user, and receives the relay's webhook.
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { mintToken } from './mint.mjs';
import { notificationsOf, receiveWebhook } from './notify.mjs';

// The defaults match `make demo` and `likewise serve --dev-secret`.
const api = process.env.LIKEWISE_URL ?? 'http://127.0.0.1:8080';
const secret = process.env.LIKEWISE_JWT_SECRET ?? 'likewise-development-secret-known-to-everybody';
const port = process.env.PORT ?? 3000;
const page = readFileSync(new URL('index.html', import.meta.url), 'utf8').replace('{{api}}', api);

// Replace this function and /login with your site's login. Here a visitor can choose any name.
const sessionUser = (request) => request.headers.cookie?.match(/(?:^|; )example_user=(\w+)/)?.[1];
const listItem = (text) => `<li>${text.replace(/[<&]/g, (c) => `&#${c.charCodeAt(0)};`)}</li>`;

createServer((request, response) => {
  const [path, query] = request.url.split('?');
  if (!/^(127\.0\.0\.1|localhost):\d+$/.test(request.headers.host)) {
    response.writeHead(421).end(); // DNS rebinding would let any web page use the login
  } else if (path === '/like-token') {
    const user = sessionUser(request);
    response.writeHead(user ? 200 : 204, { 'Content-Type': 'text/plain', 'Cache-Control': 'no-store' });
    response.end(user && mintToken(user, secret));
  } else if (path === '/hooks/likes') {
    receiveWebhook(request, response, process.env.LIKEWISE_WEBHOOK_SECRET);
  } else if (path === '/login') {
    const user = query?.match(/^user=(\w+)$/)?.[1] ?? ''; // no name logs out
    response.writeHead(303, { Location: '/', 'Set-Cookie': `example_user=${user}; HttpOnly; SameSite=Lax` }).end();
  } else if (path === '/') {
    response.writeHead(200, { 'Content-Type': 'text/html', 'Cache-Control': 'no-store' });
    const user = sessionUser(request) ?? ''; // \w+ needs no HTML escaping
    response.end(page.replaceAll('{{user}}', user).replace('{{notifications}}', () => notificationsOf(user).map(listItem).join('')));
  } else {
    response.writeHead(404).end();
  }
}).listen(port, '127.0.0.1', () => console.log(`Open http://127.0.0.1:${port} (it calls Likewise at ${api})`));
