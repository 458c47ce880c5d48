// Tests <like-button> in Firefox with a real node, over WebDriver BiDi. The Go test TestButtonInFirefox runs this file.
// Usage: node firefox.mjs FIREFOX SITE_ADDRESS NODE_ADDRESS
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { after, describe, it } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import puppeteer from 'puppeteer-core';
import { mintToken } from '../../../deploy/example/mint.mjs';

const [site, node] = process.argv.slice(3).map((address) => `http://${address}`);
const twoLines = readFileSync('testdata/two-lines.html', 'utf8').replace('https://likes.example.com', node);
const mint = (user) => mintToken(user, process.env.LIKEWISE_JWT_SECRET);
const timeout = 60_000;

// Firefox must reach only loopback. Puppeteer's profile turns off updates, telemetry, safe browsing and remote settings.
// These preferences send any remaining request to a closed port. Firefox uses no proxy for loopback addresses.
const loopbackOnly = {
  'network.proxy.type': 1,
  'network.proxy.http': '127.0.0.1',
  'network.proxy.http_port': 1,
  'network.proxy.ssl': '127.0.0.1',
  'network.proxy.ssl_port': 1,
  'network.proxy.allow_bypass': false,
  'network.proxy.failover_direct': false,
  'network.dns.disabled': true,
  'network.captive-portal-service.enabled': false,
  'network.connectivity-service.enabled': false,
};

// The query of a page's URL holds the button's id, its other attributes, the script's type, and the page's Content Security Policy.
const server = createServer((request, response) => {
  const { pathname, searchParams } = new URL(request.url, site);
  if (pathname === '/like-token') return response.end(mint('ann'));
  const { id, attributes = '', type = 'module', policy = '' } = Object.fromEntries(searchParams);
  response.writeHead(200, { 'Content-Type': 'text/html; charset=utf-8', 'Content-Security-Policy': policy });
  response.end(twoLines.replace('module', type).replace('"cat"', `"${id}" ${attributes}`));
});
await once(server.listen(new URL(site).port, '127.0.0.1').unref(), 'listening');

// readState runs in the page. It returns the button's state as "likes/dislikes reaction state".
function readState() {
  const group = document.querySelector('like-button').shadowRoot?.getElementById('group');
  if (!group) return 'not rendered';
  const counts = [...group.querySelectorAll('b')].map((count) => count.textContent).join('/');
  return `${counts} ${group.querySelector('[aria-pressed=true]')?.id ?? 'none'} ${group.dataset.state}`;
}

// A Tab is a page with one button. An uncaught error in the page fails the next call of shows.
class Tab {
  id = randomUUID();
  errors = [];

  async open(browser, query) {
    this.page = await browser.newPage();
    this.page.on('pageerror', (error) => this.errors.push(error.message));
    await this.page.goto(`${site}/?${new URLSearchParams({ id: this.id, ...query })}`, { timeout });
    await this.shows('0/0 none ready');
  }

  async shows(expected) {
    for (const deadline = Date.now() + timeout; ; await delay(50)) {
      const state = await this.page.evaluate(readState);
      assert.deepEqual(this.errors, []);
      if (state === expected || Date.now() > deadline) return assert.equal(state, expected);
    }
  }

  async click(part, expected) {
    await this.page.click(`like-button >>> #${part}`);
    await this.shows(expected);
  }

  async reload(expected) {
    await this.page.reload({ timeout });
    await this.shows(expected);
  }

  async likeAs(user) {
    const headers = { Authorization: `Bearer ${mint(user)}`, 'Content-Type': 'application/json' };
    const response = await fetch(`${node}/v1/videos/${this.id}/reaction`, { method: 'PUT', headers, body: '{"reaction":"LIKE"}' });
    assert.equal(response.status, 200);
  }
}

// profile returns a function that declares a scenario. The first scenario that runs starts Firefox with the preferences.
function profile(preferences) {
  let browser;
  after(() => browser?.close());
  return (name, query, run) => it(name, async () => {
    const extraPrefsFirefox = { ...loopbackOnly, ...preferences };
    browser ??= await puppeteer.launch({ browser: 'firefox', executablePath: process.argv[2], extraPrefsFirefox, timeout });
    const tab = new Tab();
    try {
      await tab.open(browser, query);
      await run(tab);
    } finally {
      await tab.page?.close();
    }
  });
}

async function basicFlow(tab) {
  await tab.click('like', '1/0 like ready');
  await tab.reload('1/0 like ready');
  await tab.likeAs('bob');
  await tab.shows('2/0 like ready');
  await tab.click('dislike', '1/1 dislike ready');
  await tab.click('dislike', '1/0 none ready');
}

describe('like-button in Firefox', () => {
  const scenario = profile({});

  scenario('a user likes, reloads, sees live counts, switches and undoes', {}, basicFlow);

  scenario('the button works from a classic script', { type: 'text/javascript' }, (tab) => tab.click('like', '1/0 like ready'));

  scenario('the button works if the page requires Trusted Types', { policy: "require-trusted-types-for 'script'; trusted-types 'none'" }, async (tab) => {
    await basicFlow(tab);
    // The browser must enforce the policy. Otherwise this scenario would prove nothing.
    await assert.rejects(tab.page.evaluate(() => (document.createElement('p').innerHTML = '<b></b>')), /TypeError|Sink type mismatch/);
  });
});

describe('like-button in Firefox with cookies blocked', () => {
  const scenario = profile({ 'network.cookie.cookieBehavior': 2 });

  scenario('without cookies, a user reacts and sees live counts', {}, async (tab) => {
    await assert.rejects(tab.page.evaluate(() => localStorage.length), /insecure/);
    await basicFlow(tab);
  });

  scenario('without cookies, a visitor keeps one identity while the page is open', { attributes: 'visitors token-url=""' }, async (tab) => {
    await tab.click('like', '1/0 like ready');
    await tab.click('dislike', '0/1 dislike ready');
  });
});
