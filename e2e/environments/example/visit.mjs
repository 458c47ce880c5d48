// Visits the example site in Chromium, and prints each state that the first post showed, one a line.
// Usage: node visit.mjs CHROMIUM SITE SECOND_NODE FAULT
import assert from 'node:assert/strict';
import { chromium } from 'playwright-core';

const [executablePath, site, secondNode, fault] = process.argv.slice(2);

// Runs in the page. It wraps fetch as tracing libraries do, and takes the place of a load balancer.
// Playwright's request interception would answer CORS preflights itself, and so hide a refusal.
function wrapFetch({ secondNode, fault }) {
  const original = window.fetch;
  window.fetch = async (address, options) => {
    const url = new URL(address, location);
    if (url.origin === location.origin) return original(address, options);
    if (sessionStorage.node === 'second') url.host = secondNode;
    if (fault === 'no-consistency-token') ['consistencyToken', 'maxStaleness'].forEach((name) => url.searchParams.delete(name));
    const traceparent = '00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01';
    const response = await original(url, { ...options, headers: { ...options.headers, traceparent } });
    if (options.method !== 'PUT') return response;
    if (fault === 'no-counts') return Response.json({ ...(await response.json()), counts: undefined });
    if (fault === 'lost-reply' && !sessionStorage.lost) {
      sessionStorage.lost = true;
      throw new TypeError('Failed to fetch');
    }
    return response;
  };
}

// Runs in the page. It records the first post after every change of the document.
function recordStates() {
  new MutationObserver(() => {
    const [likes, dislikes, own] = ['.likes', '.dislikes', '.own'].map((s) => document.querySelector(s)?.textContent);
    if (own || /\d/.test(likes)) sessionStorage.states = `${sessionStorage.states ?? ''}${likes}/${dislikes} ${own}`.trim() + '\n';
  }).observe(document, { subtree: true, childList: true, characterData: true, attributes: true });
}

const browser = await chromium.launch({ executablePath, chromiumSandbox: process.getuid() !== 0, args: ['--disable-gpu'] });
const page = await browser.newPage();
page.on('console', (message) => console.error(message.text()));
page.on('pageerror', assert.ifError);
await page.addInitScript(wrapFetch, { secondNode, fault });
await page.addInitScript(recordStates);

const post = page.locator('article').first();
const awaitCounts = () => post.locator('.likes', { hasText: /\d/ }).waitFor();

async function reloadThrough(node) {
  await page.evaluate((name) => (sessionStorage.node = name), node);
  const [response] = await Promise.all([page.waitForResponse(/reaction-counts/), page.reload()]);
  assert.equal(new URL(response.url()).host === secondNode, node === 'second');
  assert.ok(await response.request().headerValue('traceparent'));
  await awaitCounts();
}

async function click(reaction, { pressed }) {
  await post.locator(`[value=${reaction}]`).click();
  await post.locator(`[value=${reaction}][aria-pressed=${pressed}]`).waitFor();
  await awaitCounts();
}

await page.goto(site);
await awaitCounts(); // the first node now caches 0 likes
await page.getByLabel('Name').fill('alice');
await page.getByText('Log in').click();
await page.getByText('alice').waitFor();
await awaitCounts();
await reloadThrough('second');
await click('LIKE', { pressed: true });
await reloadThrough('first');
await click('DISLIKE', { pressed: true });
await reloadThrough('second');
await click('DISLIKE', { pressed: false });
await reloadThrough('first');

assert.equal(await page.locator('#error').textContent(), '');
console.log(await page.evaluate(() => sessionStorage.states));
await browser.close();
