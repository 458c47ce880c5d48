// Tests the React example and the example site's emoji row in Chromium. The Go test TestExamplesInChromium runs this file.
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { after, describe, it } from 'node:test';
import { chromium } from 'playwright-core';
import { createElement } from 'react';
import { renderToString } from 'react-dom/server';
import { createServer } from 'vite';
import { mintToken } from '../../../deploy/example/mint.mjs';

const [executablePath, root, ...addresses] = process.argv.slice(2);
const [app, site, node] = addresses.map((address) => `http://${address}`);
const { Client } = await import(`${root}/node_modules/likewise-client/likewise.js`);
const browser = await chromium.launch({ executablePath, chromiumSandbox: process.getuid() !== 0, args: ['--disable-gpu'] });

// Vite's development server uses the build of React that warns. Vite would reload the page after it discovered a dependency.
process.env.VITE_LIKEWISE_URL = node;
const vite = await createServer({
  root,
  logLevel: 'warn',
  server: { port: Number(new URL(app).port), strictPort: true, watch: null },
  optimizeDeps: { noDiscovery: true, include: ['react', 'react/jsx-dev-runtime', 'react-dom/client', 'likewise-client'] },
});
await vite.listen();

async function callAs(user, id, init) {
  const headers = { Authorization: `Bearer ${mintToken(user, process.env.LIKEWISE_JWT_SECRET)}`, 'Content-Type': 'application/json' };
  const response = await fetch(`${node}/v1/videos/${encodeURIComponent(id)}/reaction`, { ...init, headers });
  assert.equal(response.status, 200);
  return (await response.json()).reaction;
}

const storedReaction = (user, id) => callAs(user, id);
const likeAs = (user, id) => callAs(user, id, { method: 'PUT', body: '{"reaction":"LIKE"}' });
const findButton = (parent, name, pressed) => parent.getByRole('button', { name, pressed, exact: true, disabled: false });

/** Clicks an enabled button, and waits until the node has replied to the write. */
async function clickAndAwaitWrite(page, button) {
  const isWrite = (response) => response.url().endsWith('/v1/votes') && response.request().method() === 'POST';
  await Promise.all([page.waitForResponse(isWrite), button.click()]);
}

async function logIn(page, name) {
  await page.getByLabel('Name').fill(name);
  await page.getByRole('button', { name: 'Log in' }).click();
}

/** A scenario also fails on a warning or an error in the console. */
function scenario(name, run) {
  it(name, async (t) => {
    const page = await browser.newPage({ locale: 'en-US' });
    const problems = [];
    page.on('console', (message) => ['warning', 'error'].includes(message.type()) && problems.push(message.text()));
    page.on('pageerror', (error) => problems.push(error.message));
    try {
      await run(page);
      assert.equal(problems.length, 0);
    } finally {
      for (const problem of problems) t.diagnostic(problem);
      await page.close();
    }
  });
}

// recordCounts runs in the page. It records each text that a button shows as its number of likes.
function recordCounts() {
  window.shownCounts = new Set();
  const { attachShadow } = Element.prototype;
  Element.prototype.attachShadow = function (options) {
    const shadow = attachShadow.call(this, options);
    const record = () => shownCounts.add(shadow.querySelector('[part~=count]').textContent);
    new MutationObserver(record).observe(shadow, { subtree: true, childList: true, characterData: true });
    return shadow;
  };
}

describe('examples', () => {
  after(() => Promise.all([browser.close(), vite.close()]));

  scenario('Alice logs out on a route without buttons, Bob logs in, and Bob gets the like', async (page) => {
    const id = '/posts/night-train/';
    const post = page.getByRole('article').first();
    await likeAs('alice', `${id}:star`);
    await page.goto(`${app}/#/login`);
    await logIn(page, 'alice');
    await findButton(post, '★ Star 1', true).waitFor();
    await findButton(post, 'Like: 0', false).waitFor();

    await page.getByRole('link', { name: 'alice' }).click();
    await page.getByRole('button', { name: 'Log out' }).click();
    await logIn(page, 'bob');
    await clickAndAwaitWrite(page, findButton(post, 'Like: 0', false));
    await clickAndAwaitWrite(page, findButton(post, '☆ Star 1', false));
    await findButton(post, '★ Star 2', true).waitFor();
    assert.deepEqual([await storedReaction('alice', id), await storedReaction('bob', id)], ['NONE', 'LIKE']);
    assert.equal(await storedReaction('bob', `${id}:star`), 'LIKE');
  });

  // React logs an error if a hook on useSyncExternalStore loops.
  scenario('the hook shows live counts, and does not loop', async (page) => {
    const post = page.getByRole('article').nth(1);
    await page.goto(app);
    await post.getByText('Star 0').waitFor();
    await likeAs('eve', '/posts/camp-bread/:star');
    await post.getByText('Star 1').waitFor();
  });

  scenario('counts from the server hydrate without a warning, and are never replaced by a dash', async (page) => {
    const ids = ['/posts/über-uns/', 'rendered'];
    for (const id of ids) await likeAs('eve', id);
    const counts = [...await new Client({ url: node }).counts(ids)];
    const { Page } = await vite.ssrLoadModule('/hydration/page.jsx');
    writeFileSync(`${root}/hydration/index.html`, `<!doctype html><meta charset="utf-8"><link rel="icon" href="data:,">
      <div id="root">${renderToString(createElement(Page, { counts }))}</div>
      <script>window.counts = ${JSON.stringify(counts)}</script><script type="module" src="./browser.jsx"></script>`);

    await page.addInitScript(recordCounts);
    await page.goto(`${app}/hydration/index.html`);
    await likeAs('bob', ids[0]);
    await page.getByRole('button', { name: 'Like: 2', exact: true }).waitFor();
    await page.evaluate(() => hydrate());
    await page.locator('.hydrated').waitFor();
    assert.deepEqual(await page.evaluate(() => [...shownCounts]), ['1', '2']);
  });

  scenario('each emoji of the example site has its own count, and no dislike button', async (page) => {
    const row = page.locator('footer');
    await page.goto(site);
    await logIn(page, 'alice');
    await page.getByText('Log out').waitFor();
    await clickAndAwaitWrite(page, findButton(row, 'Hooray: 0', false));
    await page.reload();
    await findButton(row, 'Hooray: 1', true).waitFor();
    await findButton(row, 'Wow: 0', false).waitFor();
    assert.ok(await row.getByText('🎉').isVisible());
    assert.equal(await row.getByRole('button').count(), 4);
    assert.deepEqual([await storedReaction('alice', 'post-1:🎉'), await storedReaction('alice', 'post-1')], ['LIKE', 'NONE']);
  });
});
