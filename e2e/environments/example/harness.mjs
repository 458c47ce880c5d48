// The browser, the test pages and the network faults for browser.mjs.
// Playwright's request interception would answer CORS preflights itself, so a real proxy injects the faults.
import assert from 'node:assert/strict';
import { createHmac, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer, request as httpRequest } from 'node:http';
import { pipeline } from 'node:stream';
import { it } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { chromium } from 'playwright-core';

export const [site, listed, unlisted, node, privateNode, staleNode, hiddenNode, offNode, claimNode] = process.argv.slice(3).map((address) => `http://${address}`);
export const browser = await chromium.launch({ executablePath: process.argv[2], chromiumSandbox: process.getuid() !== 0, args: ['--disable-gpu'] });
const twoLines = readFileSync('testdata/two-lines.html', 'utf8');
const visits = new Map();

export function mint(sub, seconds = 900, claims = {}) {
  const parts = [{ alg: 'HS256', typ: 'JWT' }, { sub, exp: Math.floor(Date.now() / 1000) + seconds, ...claims }];
  const payload = parts.map((part) => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.');
  return `${payload}.${createHmac('sha256', process.env.LIKEWISE_JWT_SECRET).update(payload).digest('base64url')}`;
}

export async function until(read, expected) {
  for (const deadline = Date.now() + 30_000; Date.now() < deadline; await delay(50)) if ((await read()) === expected) return;
  assert.equal(await read(), expected);
}

async function listen(port, handler) {
  const server = createServer(handler).listen(port, '127.0.0.1').unref();
  await once(server, 'listening');
  return `http://127.0.0.1:${server.address().port}`;
}

for (const origin of [listed, unlisted]) {
  await listen(new URL(origin).port, async (request, response) => {
    const visit = visits.get(request.headers.cookie?.match(/visit=([\w-]+)/)[1]);
    if (request.url.startsWith('/like-token')) response.end(await visit.token(response));
    else response.writeHead(200, { 'Content-Type': 'text/html' }).end(visit?.html);
  });
}

// recordStates runs in the page. It records each state of the first button as "likes/dislikes reaction state".
function recordStates() {
  window.states = [];
  const observer = new MutationObserver(() => {
    const group = document.querySelector('like-button')?.shadowRoot?.getElementById('group');
    if (!group) return;
    const counts = [...group.querySelectorAll('b')].map((count) => count.textContent).join('/');
    states.push(`${counts} ${group.querySelector('[aria-pressed=true]')?.id ?? 'none'} ${group.dataset.state}`);
  });
  observer.observe(document, { subtree: true, childList: true });
  const { attachShadow } = Element.prototype;
  Element.prototype.attachShadow = function (options) {
    const root = attachShadow.call(this, options);
    observer.observe(root, { subtree: true, childList: true, attributes: true });
    return root;
  };
}

export const shows = (page, state) => until(() => page.evaluate(() => states.at(-1)), state);
export const click = (page, part) => page.locator(`[part=${part}]`).first().click();

// A Visit is the state of one scenario: one user, one browser profile, one video, and a proxy in front of a node.
class Visit {
  id = randomUUID();
  node = node;
  token = () => mint('ann');
  latency = () => 0;
  lostReplies = 0;
  holdReplies = false; // the proxy never passes on the reply to a write
  // The proxy answers each POST to this path with status 429, and asks for a wait of an hour.
  refusedPath = '';
  requests = [];
  streams = new Set();
  errors = [];
  // Chromium logs each failed request to the console. A scenario sets this pattern to allow the failures that it causes.
  expectedErrors = /^$/;

  async start(options) {
    visits.set(this.id, this);
    this.proxy = await listen(0, (request, response) => this.forward(request, response));
    this.context = await browser.newContext({ locale: 'en-US', reducedMotion: 'reduce', viewport: { width: 800, height: 400 }, ...options });
    await this.context.addCookies([{ name: 'visit', value: this.id, url: listed }]);
    await this.context.addInitScript(recordStates);
    this.context.on('console', (message) => this.errors.push(message.text()));
    this.context.on('weberror', (error) => this.errors.push(`uncaught: ${error.error()}`));
  }

  async forward(request, response) {
    const { method, url, headers } = request;
    this.requests.push(`${method} ${url}`);
    if (method === 'POST' && url === this.refusedPath) {
      const cors = { 'Access-Control-Allow-Origin': '*', 'Access-Control-Expose-Headers': 'Retry-After' };
      return response.writeHead(429, { ...cors, 'Retry-After': '3600' }).end();
    }
    if (url.includes(':watch')) this.streams.add(response.on('close', () => this.streams.delete(response)));
    const oneWay = this.latency() / 2;
    await delay(oneWay);
    const upstream = httpRequest(this.node + url, { method, headers, agent: false }, async (reply) => {
      await delay(oneWay);
      if (method === 'POST' && this.holdReplies) return upstream.destroy();
      if (method === 'POST' && url === '/v1/votes' && this.lostReplies-- > 0) response.destroy();
      if (response.destroyed) return upstream.destroy();
      // Close each connection. If a reused connection closed, Chromium would repeat the request and hide the lost reply.
      pipeline(reply, response.writeHead(reply.statusCode, { ...reply.headers, connection: 'close' }), () => upstream.destroy());
    });
    request.pipe(upstream.on('error', () => response.destroy()));
  }

  count(pattern) {
    return this.requests.filter((line) => pattern.test(line)).length;
  }

  async open({ origin = listed, id = this.id, attributes = '', api = this.proxy, more = '' } = {}) {
    this.html = twoLines.replace('https://likes.example.com', api).replace('"cat"', `"${id}" ${attributes}`) + more;
    const page = await this.context.newPage();
    await page.goto(origin);
    return page;
  }

  async call(user, id, init) {
    const headers = { Authorization: `Bearer ${mint(user)}`, 'Content-Type': 'application/json' };
    const response = await fetch(`${node}/v1/videos/${id}/reaction`, { ...init, headers });
    assert.equal(response.status, 200);
    return (await response.json()).reaction;
  }

  storedReaction = () => this.call('ann', this.id);
  likeAs = (user, id = this.id) => this.call(user, id, { method: 'PUT', body: '{"reaction":"LIKE"}' });
}

export function scenario(name, run, options) {
  it(name, async (t) => {
    const visit = new Visit();
    await visit.start(options);
    try {
      await run(visit);
      assert.deepEqual(visit.errors.filter((text) => text.startsWith('uncaught') || !visit.expectedErrors.test(text)), []);
    } catch (error) {
      t.diagnostic([...visit.errors, ...visit.requests].map((line) => line.slice(0, 200)).join('\n'));
      throw error;
    } finally {
      await visit.context.close();
    }
  });
}
