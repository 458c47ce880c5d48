// Vite's development server also acts as the app's back end: it keeps the session, and mints the user's token.
import { mintToken } from '../mint.mjs';

// The default matches `make demo`.
const secret = process.env.LIKEWISE_JWT_SECRET ?? 'likewise-development-secret-known-to-everybody';

function backEnd(request, response, next) {
  const { pathname, searchParams } = new URL(request.url, 'http://localhost');
  const user = request.headers.cookie?.match(/(?:^|; )example_user=(\w+)/)?.[1];
  const headers = { 'Content-Type': 'text/plain', 'Cache-Control': 'no-store' };
  if (pathname === '/like-token') {
    response.writeHead(user ? 200 : 204, headers).end(user && mintToken(user, secret));
  } else if (pathname === '/session' && request.method === 'PUT') {
    // Replace this route with your app's login. This route accepts any name, and an empty name logs out.
    const name = searchParams.get('user')?.match(/^\w+$/)?.[0] ?? '';
    response.writeHead(204, { 'Set-Cookie': `example_user=${name}; HttpOnly; SameSite=Lax` }).end();
  } else if (pathname === '/session') {
    response.writeHead(200, headers).end(user);
  } else {
    next();
  }
}

export default {
  server: { host: '127.0.0.1' },
  plugins: [{ name: 'back-end', configureServer: (server) => void server.middlewares.use(backEnd) }],
};
