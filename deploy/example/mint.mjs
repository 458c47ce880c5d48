import { createHmac } from 'node:crypto';

// Returns a JWT that lets one user call Likewise for 15 minutes.
export function mintToken(user, secret) {
  const encode = (value) => Buffer.from(JSON.stringify(value)).toString('base64url');
  const claims = { sub: String(user), exp: Math.floor(Date.now() / 1000) + 15 * 60 };
  const payload = `${encode({ alg: 'HS256', typ: 'JWT' })}.${encode(claims)}`;
  return `${payload}.${createHmac('sha256', secret).update(payload).digest('base64url')}`;
}
