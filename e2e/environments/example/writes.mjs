// Tests in Chromium that each click is stored once, and for the user who clicked. TestButtonInChromium runs this file.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { after, describe } from 'node:test';
import { browser, claimNode, click, mint, node, scenario, shows, unlisted, until } from './harness.mjs';

const votes = /^POST \/v1\/votes$/;

async function openReady(visit, options) {
  const page = await visit.open(options);
  await shows(page, '0/0 none ready');
  return page;
}

// Clicks without the pointer events that would let the client prepare the write.
const clickUnprepared = (page, ...parts) =>
  page.locator('like-button').evaluate((button, ids) => ids.forEach((id) => button.shadowRoot.getElementById(id).click()), parts);
const stored = (visit, ...users) => Promise.all(users.map((user) => visit.call(user, visit.id)));
const likes = async (id) => (await (await fetch(`${node}/v1/videos/${id}/reaction-counts?maxStaleness=0s`)).json()).counts.likes;

const redirect = (response, location) => void response.writeHead(302, { location });
const renewedToken = (user = 'ann') => mint(user, 900, { jti: randomUUID() });
const setToken = (buttons, token) => buttons.evaluateAll((all, value) => all.forEach((button) => button.setAttribute('token', value)), token);
const distinctStates = (page) => page.evaluate(() => [...new Set(states)]);

// Opens two buttons with the same attribute token. Ann likes the video of both buttons.
async function openPair(visit) {
  await visit.likeAs('ann');
  const attributes = `token="${renewedToken()}"`;
  const page = await visit.open({ attributes, more: `<like-button video-id="${visit.id}" ${attributes}></like-button>` });
  await shows(page, '1/0 like ready');

  await page.evaluate(() => states.splice(0, states.length - 1));
  return { page, buttons: page.locator('like-button') };
}

// Counts the listeners of the window, and the channels that the garbage collector cannot free.
async function countResources(page) {
  const session = await page.context().newCDPSession(page);
  const find = async (expression) => (await session.send('Runtime.evaluate', { expression })).result.objectId;

  const { listeners } = await session.send('DOMDebugger.getEventListeners', { objectId: await find('window') });
  const { objects } = await session.send('Runtime.queryObjects', { prototypeObjectId: await find('BroadcastChannel.prototype') });
  await session.detach();
  return `${listeners.length} listeners, channels: ${objects.description}`;
}

// Clicks the first button, and returns the token of the write.
async function tokenOfClick(page, part) {
  const [request] = await Promise.all([page.waitForRequest(/votes/), click(page, part)]);
  return request.headers().authorization.replace('Bearer ', '');
}

describe('writes', { concurrency: 3 }, () => {
  after(() => browser.close());

  for (const [name, afterLogin] of Object.entries({
    'without notice': undefined,
    'on a route without buttons': () => document.body.append(document.body.removeChild(document.querySelector('like-button'))),
    'while the page was in the back/forward cache': () => dispatchEvent(new PageTransitionEvent('pageshow', { persisted: true })),
  })) {
    scenario(`a click belongs to the user who logged in ${name}`, async (visit) => {
      const page = await openReady(visit);
      visit.token = () => mint('bob');
      if (afterLogin) await Promise.all([page.waitForRequest(/like-token/), page.evaluate(afterLogin)]);
      await clickUnprepared(page, 'like');
      await shows(page, '1/0 like ready');
      assert.deepEqual(await stored(visit, 'ann', 'bob'), ['NONE', 'LIKE']);
    });
  }

  scenario('a click after a logout in another tab is not sent', async (visit) => {
    const page = await openReady(visit);
    visit.token = () => '';
    await clickUnprepared(page, 'like');
    await shows(page, '0/0 none disabled');
    assert.equal(visit.count(votes), 0);
  });

  scenario('a closing page sends no click after the token function threw', async (visit) => {
    const page = await openReady(visit);
    const writes = await page.evaluate(async ([url, token]) => {
      const video = new (await import(`${url}/likewise.mjs`)).Client({ url, token: () => token ?? Promise.reject(new Error('login required')) }).video('left');
      await video.set('none');
      token = undefined;
      const urls = [];
      window.fetch = (target) => new Promise(() => urls.push(target));
      void video.set('like');
      await new Promise((resolve) => setTimeout(resolve));
      dispatchEvent(new PageTransitionEvent('pagehide'));
      return urls.filter((target) => target.endsWith('/v1/votes'));
    }, [visit.proxy, mint('ann')]);
    assert.deepEqual(writes, []);
  });

  for (const [name, oid, state, writes] of [['survives a renewal', 'ann', '1/0 like', 1], ['is dropped at a login', 'bob', '0/0 none', 0]]) {
    scenario(`with --jwt-user-claim, an offline click ${name}`, async (visit) => {
      const renewed = () => Object.fromEntries(['jti', 'uti', 'xms_ftd', 'ipaddr', 'acr', 'origin_jti', 'identity_nonce'].map((claim) => [claim, randomUUID()]));
      const tokenOf = (user) => () => mint('app', 900, { oid: user, ttl: Math.random(), ...renewed() });
      Object.assign(visit, { node: claimNode, token: tokenOf('ann'), expectedErrors: /net::ERR_/ });
      const page = await openReady(visit);
      await visit.context.setOffline(true);
      await Promise.all([page.waitForEvent('requestfailed', (request) => request.url().endsWith('/like-token')), clickUnprepared(page, 'like')]);
      await shows(page, '1/0 like pending');
      visit.token = tokenOf(oid);
      await visit.context.setOffline(false);
      await shows(page, `${state} ready`);
      assert.equal(visit.count(votes), writes);
    });
  }

  scenario('the attribute token changes nothing visible in 100 renewals, and leaves nothing behind', async (visit) => {
    const { page, buttons } = await openPair(visit);
    await buttons.first().hover(); // Playwright adds its own listeners at first use
    await setToken(buttons, renewedToken());
    const before = await countResources(page);

    let token;
    for (let i = 0; i < 100; i++) {
      token = renewedToken();
      if (i % 10 === 0) await setToken(buttons.first(), token); // one button gets the token earlier
      await setToken(buttons, token);
    }
    assert.deepEqual(await distinctStates(page), ['1/0 like ready']);
    assert.equal(await tokenOfClick(page, 'dislike'), token);
    await shows(page, '0/1 dislike ready');

    await setToken(buttons, renewedToken('bob'));
    await shows(page, '0/1 none ready');
    await until(() => countResources(page), before);
  });

  scenario('the attribute token of another button has no effect, although the forged token names the same user', async (visit) => {
    visit.expectedErrors = /status of 401|likewise:/;
    const { page, buttons } = await openPair(visit);
    const token = await buttons.first().getAttribute('token');

    await setToken(buttons.last(), token.replace(/[^.]+$/, 'forged'));
    await buttons.last().locator('[part=dislike]').click();
    await buttons.last().locator('[data-state=error]').waitFor();
    assert.deepEqual(await distinctStates(page), ['1/0 like ready']);
    assert.equal(await visit.storedReaction(), 'LIKE');

    assert.equal(await tokenOfClick(page, 'like'), token);
    await shows(page, '0/0 none ready');
  });

  for (const [name, selector] of [['one button', 'like-button:first-of-type'], ['all buttons', 'like-button']]) {
    scenario(`the attribute token of ${name} can change while a click is pending`, async (visit) => {
      visit.expectedErrors = /net::ERR_/;
      const { page } = await openPair(visit);
      const token = renewedToken();
      await visit.context.setOffline(true);
      await click(page, 'dislike');

      await setToken(page.locator(selector), token);
      await visit.context.setOffline(false);
      await shows(page, '0/1 dislike ready');
      assert.deepEqual(await distinctStates(page), ['1/0 like ready', '0/1 dislike pending', '0/1 dislike ready']);
      assert.equal(await tokenOfClick(page, 'like'), token);
    });
  }

  scenario('the attribute token can change after a click failed offline, and no outdated click is sent', async (visit) => {
    visit.expectedErrors = /net::ERR_/;
    await visit.context.clock.install();
    const { page, buttons } = await openPair(visit);
    await visit.context.setOffline(true);
    await click(page, 'like');
    await click(page, 'like');
    await page.clock.fastForward(20_000);
    await shows(page, '1/0 like error');

    await setToken(buttons.first(), renewedToken());
    await click(page, 'dislike');
    await visit.context.setOffline(false);
    await shows(page, '0/1 dislike ready');
    await buttons.last().locator('[data-state=ready]').waitFor();
    assert.equal(visit.count(votes), 2, 'only the unconfirmed click and the last click are sent');
    assert.equal(await visit.storedReaction(), 'DISLIKE');
  });

  scenario('a token route that redirects to a login page on another origin lets a visitor like', async (visit) => {
    visit.expectedErrors = /CORS policy|ERR_FAILED/;
    visit.token = (response) => redirect(response, `${unlisted}/login`);
    const page = await openReady(visit, { attributes: 'visitors' });

    await click(page, 'like');
    await shows(page, '1/0 like ready');
    assert.equal(await likes(visit.id), '1');
  });

  for (const [name, path, fail] of [
    ['a network error', '/like-token', (response) => void response.destroy()],
    ['status 503', '/like-token', (response) => void response.writeHead(503)],
    ['a network error behind a redirect', '/like-token/', (response) => void response.destroy()],
  ]) {
    scenario(`a token route with ${name} does not turn a user into a visitor`, async (visit) => {
      let answer = () => mint('ann');
      visit.expectedErrors = /net::ERR_|status of 503/;
      visit.token = (response) => (response.req.url === path ? answer(response) : redirect(response, path));
      const page = await openReady(visit, { attributes: 'visitors' });
      await until(() => visit.count(/^GET.*ownReaction/) > 0, true);

      answer = fail;
      await clickUnprepared(page, 'like');
      await until(() => visit.errors.length > 2, true); // the click has asked the site again
      answer = () => mint('ann');

      await shows(page, '1/0 like ready');
      assert.equal(await visit.storedReaction(), 'LIKE');
      assert.equal(visit.count(/visitors/), 0);
    });
  }

  scenario("a user's like replaces this browser's visitor like, and the count stays 1", async (visit) => {
    visit.token = () => '';
    const page = await openReady(visit, { attributes: 'visitors' });
    await click(page, 'like');
    await shows(page, '1/0 like ready');
    visit.token = () => mint('ann');
    await page.reload();
    await shows(page, '1/0 none ready');
    assert.equal(visit.count(votes), 1, 'a login moves nothing');
    await click(page, 'like');
    await shows(page, '1/0 like ready');
    assert.deepEqual([await likes(visit.id), await visit.storedReaction(), visit.count(votes)], ['1', 'LIKE', 3]);
    for (const state of await page.evaluate(() => states)) assert.match(state, /^(–|1)\//);
    await click(page, 'like');
    await shows(page, '0/0 none ready');
    assert.equal(visit.count(votes), 4, "the visitor's like is undone once");
  });

  scenario('a click reaches a node 400 ms away although the reader leaves at once', async (visit) => {
    const page = await openReady(visit);
    visit.latency = () => 400;
    await clickUnprepared(page, 'like');
    await page.goto('about:blank');
    await until(visit.storedReaction, 'LIKE');
  });

  scenario('a closing page sends its last click without waiting for the previous write or the site', async (visit) => {
    const page = await openReady(visit);
    visit.latency = () => 400;
    visit.token = () => new Promise(() => {});
    await clickUnprepared(page, 'like', 'dislike');
    await page.goto('about:blank');
    await until(visit.storedReaction, 'DISLIKE');
  });

  scenario("a visitor's first click after a hover survives leaving", async (visit) => {
    const page = await openReady(visit, { attributes: 'visitors token-url=""' });
    visit.latency = () => 400;
    await page.locator('[part=like]').hover();
    await page.waitForFunction(() => sessionStorage.length);
    assert.equal(await page.evaluate(() => localStorage.length), 0);
    await click(page, 'like');
    await page.goto('about:blank');
    await until(() => likes(visit.id), '1');
  });

  for (const refusedPath of ['/v1/visitors', '/v1/votes']) {
    scenario(`a refusal of ${refusedPath} for an hour shows the error without a retry`, async (visit) => {
      Object.assign(visit, { refusedPath, expectedErrors: /status of 429/ });
      const page = await openReady(visit, { attributes: 'visitors token-url=""' });
      await clickUnprepared(page, 'like');
      await shows(page, '0/0 none error');
      assert.equal(visit.count(new RegExp(`^POST ${refusedPath}`)), 1);
    });
  }

  scenario('a browser whose optional features all throw can react, and polls counts', async (visit) => {
    await visit.context.addInitScript(() => {
      const refuse = () => { throw new DOMException('refused', 'SecurityError'); };
      for (const name of ['BroadcastChannel', 'localStorage', 'sessionStorage', 'crypto']) Object.defineProperty(window, name, { get: refuse });
      Object.defineProperty(navigator, 'locks', { get: refuse });
      const send = fetch;
      window.fetch = (url, init) => (init.keepalive ? refuse() : send(url, init));
    });
    const page = await openReady(visit, { attributes: 'visitors token-url=""' });
    await clickUnprepared(page, 'like');
    await shows(page, '1/0 like ready');
    await visit.likeAs('bob');
    await shows(page, '2/0 like ready');
  });

  scenario('a browser without streams polls counts', async (visit) => {
    await visit.context.addInitScript(() => delete Response.prototype.body);
    const page = await openReady(visit);
    await visit.likeAs('bob');
    await shows(page, '1/0 none ready');
    assert.equal(visit.count(/:watch/), 1);
  });

  scenario('without a DOM, the client writes and reads 100 ids of 255 bytes, and refuses invalid ids', async (visit) => {
    const { Client } = await import(`data:text/javascript,${encodeURIComponent(await (await fetch(`${node}/likewise.mjs`)).text())}`);
    const client = new Client({ url: node, token: () => mint('ann') });
    const ids = Array.from({ length: 100 }, (_, i) => `${visit.id}/${100 + i} %2F+&;'${'ü'.repeat(103)}x`);
    assert.equal(Buffer.byteLength(ids[0]), 255);
    assert.equal((await client.video(ids[0]).set('like')).state, 'ready');
    await until(async () => (await client.counts(ids)).get(ids[0]).likes, 1);
    const counts = await client.counts([...ids, 'deleted-video']);
    assert.deepEqual([counts.size, counts.get(ids[99])], [100, { likes: 0, dislikes: 0 }]);
    for (const id of ['', `${ids[0]}x`, 'a\n', 'a\u0085', '\ud800']) assert.throws(() => client.video(id), RangeError);
  });
});
