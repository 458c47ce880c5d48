// Checks when the bundled client renews a visitor's token. Usage: node renewal.mjs
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';

const bundle = readFileSync(new URL('../../../regions/web/likewise.mjs', import.meta.url), 'base64');
const { Client } = await import(`data:text/javascript;base64,${bundle}`);
Error.stackTraceLimit = 0; // each stack frame would contain the whole data: URL

const now = Date.now();
Date.now = () => now;
const tokenAged = (minutes) => `e30.${btoa(JSON.stringify({ sub: 'visitor:1', iat: now / 1000 - minutes * 60 }))}.x`;
const [old, recent, renewed] = [tokenAged(61), tokenAged(59), tokenAged(0)];

// Opens a page with a stored token, and clicks twice. The fake node answers a renewal with the given status.
async function visit(stored, status) {
  const renewals = [];
  let lastWrite;
  const storage = new Map([['likewise-visitor ', stored]]);
  Object.assign(storage, { getItem: storage.get, setItem: storage.set, removeItem: storage.delete });
  Object.defineProperty(globalThis, 'localStorage', { value: storage, configurable: true });
  globalThis.fetch = async (url, { headers }) => {
    const token = headers.Authorization.replace('Bearer ', '');
    if (url === '/v1/votes') lastWrite = token;
    if (url === '/v1/visitors') renewals.push(token);
    const reply = url === '/v1/visitors' ? status : 200;
    return { ok: reply === 200, status: reply, headers: new Map(), json: async () => ({}), text: async () => JSON.stringify({ token: renewed }) };
  };
  const video = new Client({ url: '', visitors: true }).video('cat');
  for (const reaction of ['like', 'dislike']) {
    video.set(reaction);
    await new Promise(setImmediate); // the fake node replies without a timer
  }
  return { renewals, stored: storage.get('likewise-visitor '), lastWrite };
}

assert.deepEqual(await visit(old, 200), { renewals: [old], stored: renewed, lastWrite: renewed });
assert.deepEqual(await visit(recent, 200), { renewals: [], stored: recent, lastWrite: recent });
assert.deepEqual(await visit(old, 503), { renewals: [old], stored: old, lastWrite: old });
console.log('passed');
process.exit(0); // the clients still have timers
