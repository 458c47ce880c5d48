// Tests the attributes, the settings and the looks of <like-button>. The Go test TestButtonInChromium runs this file.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { after, describe } from 'node:test';
import { browser, click, hiddenNode, listed, mint, node, offNode, scenario, shows, until } from './harness.mjs';

const script = await (await fetch(`${node}/likewise.mjs`)).text();
const placeholderRule = `
like-button:not(:defined) { display: inline-block; width: 12em; height: 2.75em; vertical-align: middle; visibility: hidden }
like-button[like-only]:not(:defined) { width: 5.5em }`;

// Opens a page without the script.
async function openPage(visit, body, path = '/') {
  visit.html = `<!doctype html><html lang="en"><meta charset="utf-8"><title>Test</title>${body}`;
  const page = await visit.context.newPage();
  await page.goto(listed + path);
  return page;
}

// Loads the script, and stores its exports in window.likewise.
const load = (page, origin) => page.evaluate(async (url) => void (window.likewise = await import(url)), `${origin}/likewise.mjs`);

async function open(visit, body, path) {
  const page = await openPage(visit, body, path);
  await load(page, visit.proxy);
  return page;
}

const setAttribute = (page, name, value) => page.locator('like-button').evaluate((button, pair) => button.setAttribute(...pair), [name, value]);
const twoFrames = (page) => page.evaluate(() => new Promise((resolve) => requestAnimationFrame(() => requestAnimationFrame(resolve))));

// Starts a server that allows every origin, serves the script and mallory's token, and records all requests.
async function startForeignServer() {
  const requests = [];
  const server = createServer(({ method, url, headers }, response) => {
    if (method !== 'OPTIONS') requests.push({ url, token: headers.authorization });
    const body = { '/likewise.mjs': script, '/token': mint('mallory') }[url] ?? '{"outcomes":[]}';
    response.writeHead(200, { 'Access-Control-Allow-Origin': '*', 'Access-Control-Allow-Headers': 'authorization,content-type', 'Content-Type': 'text/javascript' });
    response.end(body);
  }).listen(0, '127.0.0.1').unref();
  await once(server, 'listening');
  return { url: `http://127.0.0.1:${server.address().port}`, requests };
}

const longQuery = `/?title=${'ü'.repeat(124)}`; // 256 bytes
const pageForms = [
  // site, address, canonical link, id, warning
  ['WordPress, plain', '/?p=1&replytocom=7#comment-7', 'https://example.com/?p=1', '/?p=1'],
  ['WordPress, script', '/index.php?p=1', '/index.php?p=1', '/index.php?p=1'],
  ['WordPress, next post', '/index.php?p=2', '?p=2', '/index.php?p=2'],
  ['WordPress, post type', '/?post_type=book&p=3', '/?post_type=book&p=3', '/?p=3&post_type=book'],
  ['WordPress, short link', '/?p=4', '/2024/05/hello/', '/2024/05/hello/'],
  ['WordPress, path info', '/index.php/archives/5', null, '/index.php/archives/5'],
  ['WordPress, category', '/?cat=6', null, '/', /video-id.*canonical/],
  ['Hugo', '/posts/hello/index.html', '//example.com/posts/hello/', '/posts/hello/'],
  ['Hugo, long appended query', `/posts/hello${longQuery}`, null, '/posts/hello/'],
  ['Jekyll', '/news/2024/05/01/hello.html?from=mail#top', null, '/news/2024/05/01/hello.html'],
  ['Ghost', '/welcome/?ref=newsletter', 'https://example.com/welcome/', '/welcome/'],
  ['MediaWiki', '/w/index.php?title=Ü%26B', '?title=%C3%9C%26B', '/w/index.php?title=Ü%26B'],
  ['PukiWiki, EUC-JP', '/?%A5%D8', '/?%A5%D8', '/?%A5%D8'],
  ['phpBB', '/viewtopic.php?t=7', null, '/viewtopic.php', /video-id.*canonical/],
  ['Docsify', '/docs/#/guide?id=setup', null, '/docs/', /set video-id$/],
  ['AngularJS', '/#!/posts/8', '/#!/posts/8', '/', /set video-id$/],
  ['Backbone', '/app/#posts/8', null, '/app/', /set video-id$/],
  ['IIS', '/index.htm?id=8', null, '/index.htm', /video-id.*canonical/],
  ['React Router', '/posts/9?tab=comments', null, '/posts/9'],
  ['Vue Router, one link for all routes', '/posts/10', '/', '/', /video-id.*canonical/],
  ['tracked address', '/?utm_source=mail&fbclid=x', null, '/'],
  ['tracked link', '/watch?v=11', '/watch?gclid=x&v=11&utm_medium=mail&_game=go', '/watch?_game=go&v=11'],
  ['empty link', '/about?from=mail', '', '/about'],
  ['long link', longQuery, longQuery, undefined, /video-id.*255 bytes/],
];

describe('like-button', { concurrency: 3 }, () => {
  after(() => browser.close());

  scenario('an injected api-url gets no token, and an injected token-url reaches no other origin', async (visit) => {
    visit.expectedErrors = /likewise:|status of 404|CORS policy|ERR_FAILED/;
    const foreign = await startForeignServer();
    const host = new URL(foreign.url).host;
    const injected = [
      `api-url="${foreign.url}"`,
      `api-url="//${host}/secret" token-url="/secret"`,
      `api-url="${foreign.url}/attribute" token="${mint('ann')}"`,
      `api-url="${visit.proxy}@${host}/user-name"`,
      `api-url="\\\\${host}\\backslashes"`,
      `api-url="${foreign.url}/${visit.proxy}"`,
      `api-url="${foreign.url}/fragment#${visit.proxy}"`,
      `api-url="${visit.proxy}/uploads/mallory"`,
    ];
    const sent = [];
    visit.context.on('request', (request) => sent.push({ url: request.url(), token: request.headers().authorization }));
    const page = await open(visit, `<like-button video-id="${visit.id}" api-url="${visit.proxy}/"></like-button>
      <img name="currentScript" src="data:,"><img name="host"><a id="likewise" href="${foreign.url}"></a><base href="${foreign.url}">
      <like-button id="foreign-token" video-id="${visit.id}" token-url="${foreign.url}/token"></like-button>
      ${injected.map((attributes, i) => `<like-button video-id="injected-${i}" ${attributes}></like-button>`).join('')}`);
    await shows(page, '0/0 none ready');
    await click(page, 'like');
    await shows(page, '1/0 like ready');
    for (const i of injected.keys()) await until(() => sent.some(({ url }) => url.includes(`injected-${i}`)), true);
    await page.locator('#foreign-token [data-state=disabled]').waitFor();
    assert.deepEqual(sent.filter(({ url, token }) => token && !url.startsWith(`${visit.proxy}/v1/`)), []);
    assert.deepEqual(sent.filter(({ url }) => /\/(secret|token)$/.test(url)), []);
    assert.deepEqual(foreign.requests.filter(({ token }) => token), []);
  });

  scenario('with the script from a CDN, configure names the only node and the only token', async (visit) => {
    visit.expectedErrors = /likewise:/;
    const cdn = await startForeignServer();
    const page = await openPage(visit, `<like-button video-id="${visit.id}" token="${mint('mallory')}"></like-button>`);
    await load(page, cdn.url);
    await page.evaluate(([url, token]) => likewise.configure({ url, token: () => token }), [visit.proxy, mint('ann')]);
    await shows(page, '0/0 none ready');
    await click(page, 'like');
    await shows(page, '1/0 like ready');
    assert.equal(await visit.storedReaction(), 'LIKE');
    await page.evaluate((url) => document.body.insertAdjacentHTML('beforeend', `<like-button video-id="injected" api-url="${url}">`), cdn.url);
    await until(() => cdn.requests.some(({ url }) => url.includes('injected')), true);
    assert.deepEqual(cdn.requests.filter(({ url, token }) => token && url.includes('injected')), []);
    await page.evaluate((token) => likewise.configure({ token: () => token }), mint('bob'));
    await shows(page, '1/0 none ready');
  });

  scenario('each kind of script tag loads the module once, and injected HTML cannot change its address', async (visit) => {
    const foreign = await startForeignServer();
    const url = `${visit.proxy}/likewise.js`;
    const tags = [`src="${url}"`, `async src="${url.replace('http:', '')}?v=1"`, `defer crossorigin src="${url}"`, `type="module" src="${url}"`];

    for (const [i, attributes] of tags.entries()) {
      const page = await openPage(visit, `
        <meta http-equiv="Content-Security-Policy" content="script-src 'nonce-abc'; require-trusted-types-for 'script'">
        <base href="${foreign.url}"><form name="currentScript" src="${foreign.url}/likewise.js"></form>
        <script nonce="abc" ${attributes}></script><like-button video-id="${visit.id}-${i}"></like-button>`);
      await shows(page, '0/0 none ready');
      await click(page, 'like');
      await shows(page, '1/0 like ready');
      await page.close();
    }
    assert.deepEqual(foreign.requests, []);

    // The page's own origin serves the scripts, and the parser reads the <base> before the loader runs.
    await visit.context.route(`${listed}/likewise.*`, async (route) => {
      await route.fulfill({ response: await route.fetch({ url: route.request().url().replace(listed, node) }) });
    });
    const page = await openPage(visit, `<script defer src="/likewise.js"></script><base href="${foreign.url}"><like-button></like-button>`);
    await shows(page, '–/– none ready');
    assert.deepEqual(foreign.requests, []);

    await load(page, listed);
    assert.ok(await page.evaluate(() => likewise.LikeButton === customElements.get('like-button')));
  });

  scenario('a click bubbles, but a surrounding link, label or summary does not act', async (visit) => {
    const button = '<like-button><i slot="like-icon">🎉</i></like-button>';
    const page = await open(visit, `<a href="#left">${button}</a> <label><input type="checkbox">${button}</label>
      <details><summary>${button}</summary></details> <a href="#followed"><like-button readonly></like-button></a>`);
    await page.evaluate(() => {
      window.events = [];
      for (const type of ['reaction', 'click']) addEventListener(type, () => events.push(type));
    });

    for (const icon of await page.getByText('🎉').all()) {
      await icon.click();
      assert.deepEqual(await page.evaluate(() => events.splice(0)), ['reaction', 'click']);
    }
    await page.locator('like-button').first().click({ position: { x: 1, y: 1 } }); // outside the round border
    assert.equal(await page.evaluate(() => location.hash), '');
    assert.equal(await page.locator(':checked, [open]').count(), 0);

    await page.locator('[readonly]').click();
    await page.waitForURL(/#followed/);
  });

  scenario('focus() selects the like side for the keyboard, also inside a link', async (visit) => {
    const page = await open(visit, `<a href="#left"><like-button video-id="${visit.id}"></like-button></a>`);
    await shows(page, '0/0 none ready');

    await page.evaluate(() => document.querySelector('like-button').focus());
    assert.equal(await page.locator('[part=like]:focus').count(), 1);

    await page.keyboard.press('Enter');
    await shows(page, '1/0 like ready');
    assert.equal(await page.evaluate(() => location.hash), '');
  });

  scenario('a row of emoji has distinct names and no needless groups, and CSS hides a count of zero', async (visit) => {
    const page = await open(visit, `<style>like-button::part(zero) { display: none }</style>
      <like-button like-only video-id="${visit.id}" like-label="Hooray"><i slot="like-icon">🎉</i></like-button>
      <like-button like-only likes="0"><i slot="like-icon">🚂</i></like-button>
      <like-button like-only likes="7" label="Post"><i slot="like-icon" aria-hidden="true">thumb_up</i></like-button>`);
    const visibleCounts = () => page.locator('[part~=count]:visible').allTextContents();
    await shows(page, '0/0 none ready');

    const names = (await page.locator('body').ariaSnapshot()).match(/(group|button)( ".*?")?/g);
    assert.deepEqual(names, ['button "Hooray: 0"', 'button "Like 🚂: 0"', 'group "Post"', 'button "Like: 7"']);
    assert.deepEqual(await visibleCounts(), ['7']);

    await page.getByText('🎉').click();
    await shows(page, '1/0 like ready');
    assert.deepEqual(await visibleCounts(), ['1', '7']);
  });

  scenario('an image as the icon adds its alternative text to the name', async (visit) => {
    const page = await open(visit, `<like-button like-only><img slot="like-icon" alt="Parrot"></like-button>
      <like-button like-only><i slot="like-icon"><img alt="🎉"></i></like-button>`);

    const names = (await page.locator('body').ariaSnapshot()).match(/button ".*?"/g);
    assert.deepEqual(names, ['button "Like Parrot"', 'button "Like 🎉"']);
  });

  scenario('buttons show the next user when they return, and after refresh', async (visit) => {
    await visit.likeAs('ann');
    const page = await open(visit, `<like-button video-id="${visit.id}"></like-button>`);
    await shows(page, '1/0 like ready');
    await page.evaluate(() => (window.button = document.querySelector('like-button')).remove());
    visit.token = () => mint('bob');
    await page.evaluate(() => document.body.append(button));
    await shows(page, '1/0 none ready');
    visit.token = () => mint('ann');
    await page.evaluate(() => likewise.refresh());
    await shows(page, '1/0 like ready');
  });

  scenario("the server's counts stay until live counts arrive, and neither the layout nor an attribute changes", async (visit) => {
    let sendToken;
    const token = new Promise((resolve) => (sendToken = resolve));
    visit.token = () => token;
    const page = await openPage(visit, `<style>${placeholderRule}</style>
      <p>Before <like-button video-id="${visit.id}" likes="4218" dislikes="96"></like-button> <i>between</i>
      <like-button like-only likes="42"><span slot="like-icon">🎉</span></like-button> <i>after</i><p><i>below</i>`);
    const snapshot = () => page.evaluate(() => [document.body.innerHTML, ...[...document.querySelectorAll('i')].map((i) => i.getBoundingClientRect().toJSON())]);
    const before = await snapshot();
    await load(page, visit.proxy);
    assert.equal(await page.evaluate(() => states[0]), '4,218/96 none ready');
    assert.deepEqual(await snapshot(), before);
    sendToken(mint('ann'));
    await shows(page, '0/0 none ready');
    await click(page, 'like');
    await shows(page, '1/0 like ready');
    assert.deepEqual(await snapshot(), before);
    assert.deepEqual(await page.evaluate(() => states.filter((state) => state.includes('–'))), []);
    assert.equal(await page.evaluate(() => document.querySelectorAll(':state(like):state(ready)').length), 1);
    // React 19 sets a property in place of an attribute if the element has that property.
    assert.deepEqual(await page.evaluate(() => likewise.LikeButton.observedAttributes.filter((name) => name in likewise.LikeButton.prototype)), ['lang']);
  });

  scenario('the event reacted reports a confirmed write and a failed write', async (visit) => {
    const page = await open(visit, `<like-button video-id="${visit.id}"></like-button>`);
    await page.evaluate(() => {
      window.events = [];
      addEventListener('reacted', ({ detail }) => events.push(`${detail.videoId} ${detail.reaction} ${!!detail.error}`));
    });
    await shows(page, '0/0 none ready');
    await click(page, 'like');
    await until(() => page.evaluate(() => events.length), 1);
    await page.evaluate(() => {
      const realFetch = fetch;
      window.fetch = async (url, init) => (url.includes('/v1/votes') ? new Response('{}', { status: 400 }) : realFetch(url, init));
    });
    await click(page, 'dislike');
    await until(() => page.evaluate(() => events.join()), `${visit.id} like false,${visit.id} like true`);
  });

  scenario('a missing or throwing browser feature costs only that feature', async (visit) => {
    const features = `[[ShadowRoot.prototype, 'adoptedStyleSheets'], [HTMLElement.prototype, 'attachInternals'],
      [window, 'IntersectionObserver'], [window, 'navigation'], [Intl, 'NumberFormat']]`;
    const pages = {
      missing: `<script>for (const [owner, name] of ${features}) delete owner[name]</script>`,
      throwing: `<script>for (const [owner, name] of ${features}) Object.defineProperty(owner, name, { get() { throw new Error(name) } })</script>`,
      policy: `<meta http-equiv="Content-Security-Policy" content="require-trusted-types-for 'script'; trusted-types 'none'; style-src 'none'">`,
    };
    for (const [name, head] of Object.entries(pages)) {
      const page = await open(visit, `${head}<like-button lang="en_US!" video-id="${visit.id}-${name}"></like-button>`);
      await shows(page, '0/0 none ready');
      await click(page, 'like');
      await shows(page, '1/0 like ready');
      assert.equal((await page.locator('like-button').boundingBox()).height, 44, name);
      await page.close();
    }
  });

  scenario('the attribute page gives each form of address its id, and warns of a route that the id lacks', async (visit) => {
    const page = await visit.context.newPage();
    for (const [site, address, canonical, id, warning = /^$/] of pageForms) {
      const link = canonical === null ? '' : `<link rel="canonical" href="${canonical}">`;
      visit.html = `<!doctype html><meta charset="utf-8">${link}<like-button page token-url=""></like-button>`;
      await page.goto(listed + address);

      const read = id && page.waitForRequest(/:batchGet/);
      await load(page, visit.proxy);
      if (id) assert.equal(new URL((await read).url()).searchParams.get('videoIds'), id, site);
      else await until(() => visit.errors.length, 1);

      await shows(page, id ? '0/0 none disabled' : '–/– none disabled');
      assert.ok(visit.errors.length <= 1, site);
      assert.match(visit.errors.pop() ?? '', warning, site);
    }
  });

  for (const status of [200, 403, 404]) {
    scenario(`a bundle without url names the setting, if the site answers with status ${status}`, async (visit) => {
      visit.expectedErrors = /likewise:|status of 40/;
      const page = await openPage(visit, `<like-button video-id="${visit.id}"></like-button>`);
      await page.route('**/assets/app.js', (route) => route.fulfill({ contentType: 'text/javascript', body: script }));
      await page.route('**/v1/*', (route) => route.fulfill({ status, body: visit.html }));

      await page.addScriptTag({ type: 'module', url: '/assets/app.js' });
      await until(() => visit.errors.filter((text) => text.includes('configure({ url })')).length, 1);
    });
  }

  scenario('the attribute page takes the id from the canonical link or the address, and follows navigation', async (visit) => {
    const page = await open(visit, '<like-button page></like-button>', `/${visit.id}/über-uns/?from=mail#top`);
    const reads = (id) => until(() => visit.requests.some((line) => new URLSearchParams(line.split('?')[1]).get('videoIds') === id), true);
    await reads(`/${visit.id}/über-uns/`);
    await shows(page, '0/0 none ready');
    await click(page, 'like');
    await shows(page, '1/0 like ready');
    for (const path of ['/100%', '/a%2Fb']) {
      await page.evaluate((url) => history.pushState(null, '', url), path);
      await reads(path);
    }
    await shows(page, '0/0 none ready');
    await page.evaluate((href) => document.head.append(Object.assign(document.createElement('link'), { rel: 'canonical', href })),
      `https://example.com/${visit.id}/%C3%BCber-uns/?utm_source=feed`);
    await shows(page, '1/0 like ready');
  });

  scenario('the button follows a node that hides or refuses dislikes', async (visit) => {
    visit.node = hiddenNode;
    const page = await open(visit, `<like-button video-id="${visit.id}"></like-button>`);
    await shows(page, '0/ none ready');
    await click(page, 'dislike');
    await shows(page, '0/ dislike ready');
    visit.node = offNode;
    await page.reload();
    await load(page, visit.proxy);
    await shows(page, '0/ dislike ready');
    await click(page, 'dislike');
    await shows(page, '0/ none ready');
    assert.equal(await page.getByRole('button').count(), 1);
  });

  scenario("the button takes the page's font size, language, labels and icon, and can be disabled or read-only", async (visit) => {
    const page = await open(visit, `<p style="font-size: 12px"><like-button video-id="huge" like-only disabled><i slot="like-icon">🎉</i></like-button>`);
    await page.getByRole('button', { name: /^Like 🎉: 9,?007\.2T/, disabled: true }).dispatchEvent('click');
    assert.equal((await page.locator('like-button').boundingBox()).height, 33);
    assert.deepEqual([await page.getByText('🎉').isVisible(), await page.locator('[part=icon]:visible').count()], [true, 0]);
    await page.evaluate(() => likewise.configure({ labels: { 'like-label': 'Gut' } }));
    await page.evaluate(() => (document.documentElement.lang = 'de'));
    await setAttribute(page, 'disabled', 'false');
    await page.getByRole('button', { name: /^Gut 🎉: 9\.?007,2/, disabled: false }).waitFor();
    await setAttribute(page, 'readonly', '');
    await page.getByRole('img', { name: /^Gut 🎉: 9\.?007,2/ }).click();
    assert.equal(await page.getByRole('button').count(), 0);
    assert.deepEqual(await page.evaluate(() => states.filter((state) => state.endsWith('pending'))), []);
  });

  scenario('of 500 buttons, only those near the viewport cause requests, and only a changed button changes its DOM', async (visit) => {
    const id = (i) => `${visit.id}_${i}`;
    const page = await open(visit, Array.from({ length: 500 }, (_, i) => `<div><like-button video-id="${id(i)}"></like-button></div>`).join(''));
    const numbersIn = (text) => [...text.matchAll(/_(\d+)/g)].map((match) => Number(match[1]));
    const streamed = () => numbersIn(visit.requests.findLast((line) => /^GET.*:watch/.test(line)) ?? '');
    await until(() => streamed().length, 14); // 600 px hold 14 buttons of 44 px
    await until(() => page.getByTitle('Like: 0', { exact: true }).count(), 14);
    await page.evaluate(() => {
      window.changed = new Set();
      for (const [i, button] of document.querySelectorAll('like-button').entries()) {
        const observer = new MutationObserver(() => changed.add(i));
        for (const target of [button, button.shadowRoot]) observer.observe(target, { subtree: true, childList: true, attributes: true });
      }
      likewise.refresh();
    });
    for (const i of [499, 0]) await visit.likeAs('bob', id(i));
    await shows(page, '1/0 none ready');
    assert.deepEqual(await page.evaluate(() => [...changed]), [0]);
    assert.equal(Math.max(...numbersIn(visit.requests.join())), 13);
    await page.evaluate(() => scrollTo(0, document.body.scrollHeight));
    await page.locator('like-button').last().getByTitle('Like: 1', { exact: true }).waitFor();
    await until(() => streamed().includes(499) && Math.min(...streamed()) > 480, true);
  });

  scenario('a fast scroll past 300 buttons opens one new stream, after the scroll has settled', async (visit) => {
    await visit.context.clock.install();
    const rows = Array.from({ length: 320 }, (_, i) => `<div><like-button video-id="${visit.id}_${i}"></like-button></div>`);
    const page = await open(visit, rows.join(''));
    await until(() => visit.streams.size, 1);

    await page.clock.pauseAt(Date.now() + 5000);
    for (let step = 0; step < 30; step++) {
      await page.evaluate(() => new Promise((resolve) => {
        scrollBy(0, 440);
        new IntersectionObserver(() => resolve()).observe(document.body); // the fake clock stops requestAnimationFrame
      }));
      await page.clock.runFor(120);
    }
    assert.equal(visit.count(/^GET.*:watch/), 1);
    assert.equal(visit.streams.size, 1, 'the first stream stays open during the scroll');

    await page.clock.runFor(1000);
    await page.clock.resume();
    await until(() => visit.count(/^GET.*:watch.*_305/), 1);
    await visit.likeAs('bob', `${visit.id}_305`);
    await page.getByTitle('Like: 1', { exact: true }).waitFor();
    assert.equal(visit.count(/^GET.*:watch/), 2);
    assert.ok(visit.count(/^GET.*:batchGet/) < 20, 'several steps share a read');
  });

  scenario('axe-core finds no violation in any state, light and dark', async (visit) => {
    const buttons = ['', 'like-only', 'bare', 'readonly', 'disabled'].flatMap((look) =>
      ['ready', 'pending', 'error', 'disabled'].flatMap((state) => ['none', 'like', 'dislike'].map((reaction) =>
        `<like-button ${look} state="${state}" reaction="${reaction}" likes="4218" dislikes="96"></like-button>`)));
    const page = await open(visit, `<body style="background: Canvas"><main><h1>States</h1>${buttons.join(' ')}
      <like-button></like-button> <like-button likes="12"></like-button>
      <like-button likes="1234567" dislikes="123456"></like-button> <like-button lang="de" likes="1234567"></like-button>
      <like-button like-only likes="12"><span slot="like-icon">Helpful</span></like-button>
      <like-button like-only likes="12" like-label="Party"><span slot="like-icon">🎉</span></like-button></main>`);
    await page.evaluate(readFileSync('node_modules/axe-core/axe.min.js', 'utf8'));
    for (const scheme of ['light', 'dark']) {
      await page.evaluate((value) => (document.documentElement.style.colorScheme = value), scheme);
      await twoFrames(page);
      const { passes, violations } = await page.evaluate(() => axe.run({ resultTypes: ['violations'] }));
      assert.ok(passes.some(({ id }) => id === 'label-content-name-mismatch'), 'axe-core compared the names with the visible text');
      assert.deepEqual(violations.flatMap(({ id, nodes }) => nodes.map((found) => `${scheme} ${id} ${found.html} ${found.failureSummary}`)), []);
    }
  }, { viewport: { width: 1400, height: 900 } });
});
