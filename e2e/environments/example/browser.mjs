// Tests <like-button> in Chromium with real nodes. The Go test TestButtonInChromium runs this file.
// Every scenario also fails on an unexpected message in the console.
import assert from 'node:assert/strict';
import { after, describe } from 'node:test';
import { browser, click, mint, node, privateNode, scenario, shows, site, staleNode, unlisted, until } from './harness.mjs';

async function openReady(visit, options) {
  const page = await visit.open(options);
  await shows(page, '0/0 none ready');
  return page;
}

const refresh = (page) => page.locator('like-button').evaluate((button) => button.client.refresh());

// Asserts that the button never showed counts that differ from the user's reaction. The video must have no other users.
async function assertCountedOnce(page) {
  for (const state of await page.evaluate(() => states)) assert.match(state, /^(–\/– none|0\/0 none|1\/0 like|0\/1 dislike) /);
}

describe('like-button', { concurrency: 3 }, () => {
  after(() => browser.close());

  scenario('ten fast clicks with 0.1 to 3 s latency store the last click', async (visit) => {
    const page = await openReady(visit);
    let requests = 0;
    visit.latency = () => [100, 3000, 700][requests++ % 3];
    await page.locator('like-button').evaluate(async (button) => {
      for (const part of 'like like dislike like dislike dislike like like like dislike'.split(' ')) {
        button.shadowRoot.getElementById(part).click();
        await new Promise((resolve) => setTimeout(resolve, 30));
      }
    });
    await shows(page, '0/1 dislike ready');
    assert.equal(await visit.storedReaction(), 'DISLIKE');
    assert.ok(visit.count(/^POST.*votes/) <= 3);
    await assertCountedOnce(page);
  });

  scenario('five lost replies show an error, and a retry counts once', async (visit) => {
    Object.assign(visit, { lostReplies: 6, expectedErrors: /ERR_EMPTY_RESPONSE/ });
    const page = await openReady(visit);
    await click(page, 'like');
    await page.getByRole('status').getByText('not confirmed').waitFor({ state: 'attached' });
    await click(page, 'retry');
    await shows(page, '1/0 like ready');
    assert.equal(visit.count(/^POST.*votes/), 7);
    await assertCountedOnce(page);
  });

  scenario("a new user gets live counts, and not the previous user's failed click", async (visit) => {
    Object.assign(visit, { lostReplies: 5, expectedErrors: /ERR_EMPTY_RESPONSE/ });
    const page = await openReady(visit);
    await click(page, 'like');
    await shows(page, '1/0 like error');
    visit.token = () => mint('bob');
    await refresh(page);
    await shows(page, '1/0 none ready');
    await visit.likeAs('eve');
    await shows(page, '2/0 none ready');
  });

  scenario('a logout during a token request disables the button', async (visit) => {
    const page = await openReady(visit);
    visit.token = async () => {
      visit.token = () => '';
      await refresh(page);
      return mint('ann');
    };
    await refresh(page);
    await shows(page, '0/0 none disabled');
  });

  scenario('two lines of HTML on a listed origin work by keyboard, with live counts', async (visit) => {
    const page = await openReady(visit, { api: node });
    await page.keyboard.press('Tab');
    await page.keyboard.press('Space');
    await shows(page, '1/0 like ready');
    assert.equal(await visit.storedReaction(), 'LIKE');
    await visit.likeAs('bob');
    await page.getByRole('group', { name: 'Reactions' }).getByRole('button', { name: 'Like: 2', pressed: true }).waitFor();
    await page.evaluate(() => addEventListener('reaction', (event) => event.preventDefault()));
    await click(page, 'dislike');
    await shows(page, '2/0 like ready');
  });

  scenario('an unlisted origin shows live counts, and cannot write', async (visit) => {
    visit.token = () => '';
    const page = await visit.open({ origin: unlisted });
    await shows(page, '0/0 none disabled');
    await visit.likeAs('bob');
    await shows(page, '1/0 none disabled');
    assert.deepEqual(visit.errors, []);
    Object.assign(visit, { token: () => mint('ann'), expectedErrors: /CORS policy|ERR_FAILED/ });
    await page.reload();
    await shows(page, '1/0 none ready');
    await click(page, 'like');
    await shows(page, '1/0 none error');
    assert.equal(visit.count(/^OPTIONS.*votes/), 1, 'the click fails without a retry');
    assert.match(await page.locator('[part=retry]').getAttribute('title'), /--cors-origins/);
    assert.equal(await visit.storedReaction(), 'NONE');
  });

  scenario('two tabs show the same reaction, and count the user once', async (visit) => {
    const tabs = [await openReady(visit), await openReady(visit)];
    visit.latency = () => (visit.requests.at(-1).startsWith('POST') ? 3000 : 0); // the live counts arrive before the reply to the write
    await click(tabs[0], 'like');
    for (const tab of tabs) await shows(tab, '1/0 like ready');
    await click(tabs[1], 'dislike');
    for (const tab of tabs) await shows(tab, '0/1 dislike ready');
    for (const tab of tabs) await assertCountedOnce(tab);
  });

  scenario('seven tabs share one stream, also after the leader closes', async (visit) => {
    const tabs = [];
    for (let i = 0; i < 7; i++) tabs.push(await openReady(visit, { id: visit.id + i }));
    for (let i = 0; i < 7; i++) await visit.likeAs('bob', visit.id + i);
    for (const tab of tabs) await shows(tab, '1/0 none ready');
    await until(() => visit.streams.size, 1);
    await click(tabs[6], 'like');
    await shows(tabs[6], '2/0 like ready');
    await tabs[0].close();
    await visit.likeAs('eve', visit.id + 6);
    await shows(tabs[6], '3/0 like ready');
    await until(() => visit.streams.size, 1);
  });

  scenario('a click while offline is sent later, and live counts resume', async (visit) => {
    visit.expectedErrors = /ERR_INTERNET_DISCONNECTED|ERR_INCOMPLETE_CHUNKED_ENCODING|ERR_EMPTY_RESPONSE/;
    const page = await openReady(visit);
    await until(() => visit.streams.size, 1);
    await visit.context.setOffline(true);
    for (const stream of visit.streams) stream.destroy();
    await click(page, 'like');
    await shows(page, '1/0 like pending');
    assert.equal(await visit.storedReaction(), 'NONE');
    await visit.context.setOffline(false);
    await shows(page, '1/0 like ready');
    await visit.likeAs('bob');
    await shows(page, '2/0 like ready');
  });

  scenario('an expired token is renewed, also if only the node notices', async (visit) => {
    const page = await openReady(visit);
    await page.clock.setFixedTime(Date.now() + 3600_000);
    await Promise.all([page.waitForRequest(/like-token/), click(page, 'like')]);
    await shows(page, '1/0 like ready');
    assert.deepEqual(visit.errors, []);
    const expired = [mint('ann', -3600)];
    Object.assign(visit, { token: () => expired.pop() ?? mint('ann'), expectedErrors: /status of 401/ });
    await click(page, 'dislike');
    await shows(page, '0/1 dislike ready');
    assert.equal(visit.errors.length, 1);
  });

  scenario("counts beyond 2^53 are exact, in the reader's locale and direction", async (visit) => {
    const page = await visit.open({ id: 'huge', attributes: 'dir="rtl"' });
    await page.getByTitle('Like: 9.007.199.254.740.993').click();
    await page.locator('[part=group][data-state=ready]').waitFor();
    const like = page.getByTitle('Like: 9.007.199.254.740.994');
    assert.match(await like.locator('b').textContent(), /^9\.?007,2\sBio/);
    assert.ok((await like.boundingBox()).x > (await page.getByTitle('Dislike').boundingBox()).x);
  }, { locale: 'de-DE' });

  scenario('without Web Locks, a list of 150 videos polls in batches', async (visit) => {
    await visit.context.addInitScript(() => delete Navigator.prototype.locks);
    const more = Array.from({ length: 149 }, (_, i) => `<like-button video-id="list-${i}"></like-button>`).join('');
    const page = await openReady(visit, { more });
    await until(() => page.getByTitle('Like: 0', { exact: true }).count(), 150);
    assert.equal(new Set(visit.requests.filter((line) => /^GET.*ownReaction/.test(line))).size, 2);
    await visit.likeAs('bob');
    await shows(page, '1/0 none ready');
    assert.equal(visit.count(/:watch/), 0);
  }, { viewport: { width: 2000, height: 900 } });

  scenario('a visitor gets one identity at the first click, and keeps it', async (visit) => {
    const page = await openReady(visit, { attributes: 'visitors token-url=""' });
    assert.equal(visit.count(/visitors/), 0);
    await click(page, 'like');
    await shows(page, '1/0 like ready');
    await page.reload();
    await shows(page, '1/0 like ready');
    await click(page, 'like');
    await shows(page, '0/0 none ready');
    assert.equal(visit.count(/^POST.*visitors/), 1);
  });

  scenario('private counts are streamed with the token', async (visit) => {
    Object.assign(visit, { node: privateNode, expectedErrors: /status of 401/ });
    const page = await openReady(visit);
    await visit.likeAs('bob');
    await shows(page, '1/0 none ready');
    await until(() => visit.streams.size, 1);
  });

  // Another node takes the click, and the standby of staleNode never replays the click.
  for (const [name, lastParameter, prepare] of [
    ['with its consistency token', /allowStaleOwnReaction=true&consistencyToken=[\w-]+$/, () => {}],
    ['whose reply is held back', /&ownReaction=true$/, (visit) => (visit.holdReplies = true)],
    ['with a full storage', /&ownReaction=true$/, (visit) => visit.context.addInitScript(() => {
      Storage.prototype.setItem = () => { throw new DOMException('full', 'QuotaExceededError'); };
    })],
  ]) {
    scenario(`behind a lagging standby, a reload and a new tab show a click ${name}`, async (visit) => {
      await prepare(visit);
      const page = await openReady(visit);
      await click(page, 'like');
      await until(visit.storedReaction, 'LIKE');
      await shows(page, visit.holdReplies ? '1/0 like pending' : '1/0 like ready');

      visit.node = staleNode;
      await page.reload();
      await shows(page, '1/0 like ready');
      await shows(await visit.open(), '1/0 like ready');
      assert.match(visit.requests.findLast((line) => /^GET.*ownReaction/.test(line)), lastParameter);
    });
  }

  scenario("behind a lagging standby, a page does not yet show another device's click", async (visit) => {
    await visit.likeAs('ann');
    visit.node = staleNode;
    const reply = visit.context.waitForEvent('response', (response) => response.url().endsWith('allowStaleOwnReaction=true'));
    await openReady(visit);
    assert.equal((await (await reply).json()).outcomes[0].ownReaction.reaction, 'NONE');
  });

  scenario('a disabled or deleted video disables the button', async (visit) => {
    const page = await visit.open({ id: 'disabled-video' });
    await shows(page, '0/0 none disabled');
    await page.locator('like-button').evaluate((button) => button.setAttribute('video-id', 'deleted-video'));
    await shows(page, '–/– none disabled');
  });

  scenario('the example site keeps each reaction across a reload', async (visit) => {
    const page = await visit.open({ origin: site });
    await shows(page, '0/0 none disabled');
    await page.getByLabel('Name').fill('alice');
    await page.getByText('Log in').click();
    await page.getByText('alice').waitFor();
    await shows(page, '0/0 none ready');
    for (const [part, state] of [['like', '1/0 like'], ['dislike', '0/1 dislike'], ['dislike', '0/0 none']]) {
      await click(page, part);
      await shows(page, `${state} ready`);
      await page.reload();
      await shows(page, `${state} ready`);
    }
  });
});
