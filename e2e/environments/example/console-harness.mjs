// The node, the browser and the checks that every scenario of console.mjs uses.
import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { createHmac } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { pipeline } from 'node:stream';
import { after, afterEach, it } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { chromium } from 'playwright-core';

const [executablePath, binary, psql, data, databaseURL] = process.argv.slice(2);
const env = { LIKEWISE_DATA: data, LIKEWISE_JWT_ISSUER: 'site', LIKEWISE_JWT_AUDIENCE: 'likewise' };
const axeSource = readFileSync('node_modules/axe-core/axe.min.js', 'utf8');
const timeout = 20_000;

export function likewise(args, input) {
  return execFileSync(binary, args, { env, input, encoding: 'utf8', stdio: 'pipe' }).trim();
}

export function sql(statement) {
  execFileSync(psql, ['--no-psqlrc', '--command', statement, databaseURL]);
}

// until waits for read to return a value that equals expected, or that matches expected if that is a pattern.
export async function until(read, expected) {
  const check = expected instanceof RegExp ? assert.match : assert.deepEqual;

  for (const deadline = Date.now() + timeout; ; await delay(20)) {
    try {
      return check(await read(), expected);
    } catch (error) {
      if (Date.now() > deadline) throw error;
    }
  }
}

let node;
process.on('exit', () => node?.child.kill('SIGKILL'));

// link is the URL that "likewise console" has printed.
export let link;

export async function startNode(...flags) {
  const listeners = ['--listen', '127.0.0.1:0', '--ops-listen', '127.0.0.1:0'];
  const settings = ['--database-url', databaseURL, '--private-counts', '--dislikes', 'hidden', '--reconcile-rate', '0'];
  const child = spawn(binary, ['serve', ...listeners, ...settings, ...flags], { env });
  node = { child, exit: once(child, 'close'), output: '' };
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (node.output += text));

  await until(() => node.output, /is serving/);
  link = new URL(likewise(['console']));
}

export async function stopNode() {
  node.child.kill('SIGKILL');
  await node.exit;
}

// The browser reaches the node as through "ssh -L", under another name and port.
const tunnel = createServer((client) => pipeline(client, connect(link.port, link.hostname), client, () => {}));
await once(tunnel.listen(0, '127.0.0.1').unref(), 'listening');
export const origin = `http://localhost:${tunnel.address().port}`;

export const secret = () => readFileSync(`${data}/jwt-secret`, 'utf8');

export function mint(sub, scope, seconds = 900) {
  const claims = { sub, scope, iss: 'site', aud: 'likewise', exp: Math.floor(Date.now() / 1000) + seconds };
  const payload = [{ alg: 'HS256' }, claims].map((part) => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.');
  return `${payload}.${createHmac('sha256', secret()).update(payload).digest('base64url')}`;
}

async function call(method, token, request) {
  const headers = { Authorization: `Bearer ${token}`, 'Content-Type': 'application/json' };
  const response = await fetch(`${link.origin}/likewise.v1.${method}`, { method: 'POST', headers, body: JSON.stringify(request) });
  const reply = await response.json();
  assert.ok(response.ok, reply.message);
  return reply;
}

export function react(user, videoId, reaction = 'LIKE') {
  return call('ReactionService/SetReaction', mint(user), { videoId, reaction });
}

// usersOf returns the sorted users who have a stored reaction to a video.
export async function usersOf(videoId) {
  const { reactions = [] } = await call('AdminService/ListReactions', mint('test', 'likewise:admin'), { videoId });
  return reactions.map(({ userId }) => userId).sort();
}

const browser = await chromium.launch({ executablePath, chromiumSandbox: process.getuid() !== 0, args: ['--disable-gpu'] });
after(() => Promise.all([browser.close(), stopNode()]));

// All scenarios use one tab, because a new tab costs more time than a short scenario.
export const page = await browser.newPage({ locale: 'en-US', timezoneId: 'Asia/Kolkata', reducedMotion: 'reduce' });
page.setDefaultTimeout(timeout);

let faults = [];
page.on('pageerror', (error) => faults.push(error));
page.on('console', (message) => {
  const isFailedCall = /\/(likewise\.v1\.|debug\/status)/.test(message.location().url);
  if (!isFailedCall) faults.push(message.text());
});
page.on('request', (request) => {
  if (!request.url().startsWith(`${origin}/`) || request.url().includes('eyJ')) faults.push(request.url());
});

afterEach(async () => {
  await page.evaluate(() => location.host && sessionStorage.clear());
  await page.goto('about:blank');
  faults = [];
});

// scenario declares a test. The test also fails after an uncaught error, a violation of the Content-Security-Policy,
// a request to another origin, a token in a request's URL, or data that outlives the tab.
export function scenario(name, run) {
  it(name, async () => {
    await run();

    assert.deepEqual(faults, []);
    assert.deepEqual(await page.context().cookies(), []);
    assert.equal(await page.evaluate(() => localStorage.length), 0);
  });
}

// audit runs axe-core in light on a wide screen, and in dark on a phone. Nothing may be wider than the screen.
export async function audit() {
  await until(() => page.locator('.loading').count(), 0);
  if (await page.evaluate(() => !window.axe)) await page.evaluate(axeSource);

  for (const [colorScheme, width] of [['dark', 390], ['light', 1280]]) {
    await page.emulateMedia({ colorScheme });
    await page.setViewportSize({ width, height: 900 });

    const problems = await page.evaluate(async () => {
      const { violations } = await axe.run({ resultTypes: ['violations'], preload: false });
      const tooWide = [...document.querySelectorAll('html, dialog')].filter((element) => element.scrollWidth > element.clientWidth);

      return [
        ...violations.flatMap(({ id, nodes }) => nodes.map((found) => `${id} ${found.html} ${found.failureSummary}`)),
        ...tooWide.map((element) => `${element.localName} scrolls sideways`),
      ];
    });
    assert.deepEqual(problems.map((problem) => `${colorScheme}: ${problem}`), []);
  }
}
