// Tests the Lab of a real demo. The tests use the keyboard, so each control must be reachable with Tab.
// Usage: node lab.mjs CHROMIUM LIKEWISE
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { after, it } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { chromium } from 'playwright-core';

const browser = await chromium.launch({ executablePath: process.argv[2], chromiumSandbox: process.getuid() !== 0, args: ['--disable-gpu'] });
const demos = [];
after(async () => {
  await browser.close();
  for (const { child, exit, folder } of demos) {
    child.kill('SIGINT');
    await exit;
    rmSync(folder, { recursive: true });
  }
});

async function matches(read, pattern, timeout = 40_000) {
  for (const deadline = Date.now() + timeout; ; await delay(100)) {
    const value = await read();
    if (pattern.test(value)) return value.match(pattern);
    if (Date.now() > deadline) assert.match(value, pattern);
  }
}

// All files of a demo are in one folder, and each of its processes has that folder in its environment or arguments.
async function startDemo() {
  const folder = mkdtempSync(`${tmpdir()}/lab-`);
  chmodSync(folder, 0o755); // PostgreSQL may run as another account
  const child = spawn(process.argv[3], ['demo', '--port', '0', '--rate', '20', '--duration', '10m'], { cwd: folder, env: { ...process.env, TMPDIR: folder, XDG_RUNTIME_DIR: folder } });
  const demo = { child, folder, exit: once(child, 'close'), output: '' };
  demos.push(demo);
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (data) => (demo.output += data));
  [, demo.url] = await matches(() => demo.output, /^The Lab: (\S+)[^]*Ctrl-C stops/);
  return demo;
}

function processesOf({ folder }) {
  return readdirSync('/proc').filter((pid) => {
    try {
      return ['environ', 'cmdline'].some((file) => readFileSync(`/proc/${pid}/${file}`).includes(folder));
    } catch {
      return false; // the entry is not a process, or the process has exited
    }
  });
}

let demo = await startDemo();
let page;

const texts = async (selector) => (await page.locator(selector).allTextContents()).join('|');
const shows = (selector, pattern, timeout) => matches(() => texts(selector), pattern, timeout);
const numbers = async (selector) => (await texts(selector)).replaceAll(',', '').replaceAll('−', '-').split('|').map(Number);
const button = (name, parent = page) => parent.getByRole('button', { name, exact: true });
const view = (panel) => page.locator(panel).evaluate((node) => node.scrollIntoView({ behavior: 'instant' }));

async function press(control, key = 'Enter') {
  const target = await control.elementHandle();
  for (let tabs = 0; !(await target.evaluate((node) => node.matches(':focus-visible'))); tabs++) {
    assert.ok(tabs < 100, `Tab does not reach ${control}`);
    const back = await target.evaluate((node) => document.activeElement.compareDocumentPosition(node.getRootNode().host ?? node) & Node.DOCUMENT_POSITION_PRECEDING);
    await page.keyboard.press(back ? 'Shift+Tab' : 'Tab');
  }
  await page.keyboard.press(key);
}

async function picture(panel, name, wait = 0) {
  if (!process.env.LIKEWISE_PICTURES) return;
  await view(panel);
  await delay(wait);
  const box = await page.locator(panel).boundingBox();
  await page.screenshot({ clip: { ...box, x: box.x - 40, width: box.width + 80 }, path: `${process.env.LIKEWISE_PICTURES}/${name}.png` });
}

async function visit(run, options) {
  page = await browser.newPage({ viewport: { width: 1440, height: 900 }, ...options });
  const problems = [];
  page.on('console', (message) => problems.push(message.text()));
  page.on('pageerror', (error) => problems.push(error.stack));
  page.on('request', (request) => request.url().startsWith(demo.url) || problems.push(request.url()));
  try {
    await page.goto(demo.url);
    await shows('#stored', /216/);
    await run();
    assert.deepEqual(problems, []);
  } finally {
    await page.close();
  }
}

const scenario = (name, run, options) => it(name, () => visit(run, options));
const user = (name) => page.getByRole('group', { name });
const sameCounts = /^(\d+)\|\1\|\1$/;

scenario('Three regions: a like and a switch reach every count, and survive a reload', async () => {
  await matches(async () => String(Math.min(...(await numbers('.total b'))) >= 480), /true/); // the likes that the Lab adds at its start
  await picture('#three', 'counts', 4000); // waits until the charts have data
  await press(button('Like', user('Ada, Europe')));
  await shows('#three figcaption', /Ada's like .*Europe after.*America after.*Asia after/);
  await press(button('Like', user('Hua, Asia')));
  await picture('#three', 'counts', 300);
  await press(page.locator('#others'), 'Space');
  await delay(6000); // longer than a write's deadline plus the maximum age of a count
  const likes = Number((await shows('.total b', sameCounts))[1]);
  for (const [name, expected] of [['Like', likes + 1], ['Dislike', likes]]) {
    await press(button(name, user('Eva, America')));
    await shows('#three figcaption', new RegExp(`Eva's ${name.toLowerCase()} .*Europe after.*America after.*Asia after`));
    assert.deepEqual(await numbers('.total b'), [expected, expected, expected]);
  }
  await shows('.asof', /^(as of [01]\.\d s ago\|?){3}$/);
  await page.reload();
  assert.equal(await button('Dislike', user('Eva, America')).getAttribute('aria-pressed'), 'true');
});

scenario('Break it: each race or retry makes a naive counter wrong, and never Likewise', async () => {
  for (const [name, users, errors] of [
    ['Double click', 1, [1, -1, 1, 0]],
    ['Lost reply', 1, [1, -1, 1, 0]],
    ['Two devices', 1, [1, -1, 0, 0]],
    ['Switch in flight', 0, [1, 1, 1, 0]],
    ['Two users at once', 2, [0, 0, -1, 0]],
    ['Send 1,000 users', 980, [80, -40, 40, 0]],
  ]) {
    await press(button('Start again'));
    await shows('#break figcaption', /new video/);
    await press(button(name));
    await shows('#break figcaption', /New errors/);
    assert.deepEqual(await numbers('#lanes .out .num'), errors.flatMap((error) => [users + error, users]), name);
    assert.deepEqual(await numbers('.error .num'), errors, name);
    assert.match(await page.locator('.lane.likewise .curve').getAttribute('d'), /^M0 28(V28h[\d.]+)+$/, 'Likewise was wrong in between');
  }
  await press(button('Lost reply'));
  await shows('#break figcaption', /must retry/);
  await picture('#break', 'break', 1200);
});

scenario('Break it: Stop ends the 1,000 users after their current round', async () => {
  const held = new Promise((resolve) => page.route('**/clicks', resolve, { times: 1 }));
  await press(button('Send 1,000 users'));
  const firstRequest = await held;
  await press(button('Stop sending'));
  await firstRequest.continue();
  await shows('#break figcaption', /^40 users\..*New errors/);
  await button('Send 1,000 users').waitFor();
}, { reducedMotion: 'reduce' });

scenario('Hot video: every design gets a limit, and group commit beats one row', async () => {
  await press(button('Find every limit'));
  await shows('#hot figcaption', /All bars take/);
  const lastMeasurement = page.waitForResponse('**/measure');
  await press(button('Stop measuring'));
  await lastMeasurement;
  await delay(500); // a run that continues changes the caption at once
  assert.match(await texts('#hot figcaption'), /Stopped/);
  await press(button('Find every limit'));
  await shows('#hot figcaption', /With 2,048 clients and a share of 100 %/, 150_000);
  await shows('.limit', /^(S[a-z ]+ at [\d,]+ clients?\|?){4}$/);
  const [rates, waits] = [await numbers('.rate'), await numbers('.wait')];
  assert.ok(rates[2] > rates[0] && waits[2] < waits[0], `rates ${rates}, waits ${waits}`);
  const gain = /group commit ([\d.]+) times as many/.exec(await texts('#hot figcaption'))?.[1] ?? 1;
  assert.ok(Math.abs(Math.log((gain * rates[0]) / rates[2])) < 0.55, `the text says ${gain} times, the bars say ${rates}`);
  await picture('#hot', 'hot', 500);
  await press(page.locator('#clients'), 'ArrowLeft');
  await press(page.locator('#share'), 'Home');
  await shows('#hot figcaption', /With 1,024 clients and a share of 0 %/);
}, { reducedMotion: 'reduce' }); // animations would take CPU time from the measurement

async function sendLike(pattern) {
  await press(button('Send a like'));
  await shows('#regions figcaption', pattern);
}

scenario('Region faults: each fault moves the writes, and its end moves them back', async () => {
  await matches(() => sendLike(/committed/).then(() => texts('#regions figcaption')), /home is America\. America committed/); // repeats, because a slow forwarded write fails over to another region
  await shows('#hops li', /^Ada → eu-1.*\|eu-1 → us-\d, which commits[\d,]{2,} ms\|us-\d → eu-1[\d,]{2,} ms\|eu-1 → Ada.*\|Stored/);
  for (const [start, end, age] of [['Isolate', 'Reconnect', /\|count ([4-9]|\d\d)\.\d s old\|/], ['Pause', 'Resume', /\|no count\|/], ['Kill', 'Restart', /\|no count\|/]]) {
    await press(button(`${start} America`));
    await shows('.slots', /\|0 slots\|/);
    await shows('.age', age);
    await sendLike(/home is America\. (Europe|Asia) committed/);
    if (start === 'Isolate') await picture('#regions', 'regions', 2000);
    await press(button(`${end} America`));
    await shows('.slots', /^(8[56] slots\|?){3}$/);
    await shows('.age', /^(count [01]\.\d s old\|?){3}$/);
    await matches(() => sendLike(/committed/).then(() => texts('#regions figcaption')), /America committed/);
  }
  await shows('#viewpoint', /node eu-1 in Europe/);
  await press(button('Kill Europe'));
  await shows('#regions figcaption', /Europe is killed/);
  await shows('#viewpoint', /node us-1 in America/);
  await sendLike(/first call failed.*committed/);
  await press(button('Restart Europe'));
  await shows('.age', /^(count [01]\.\d s old\|?){3}$/);
});

scenario('Repair: a changed count and a deleted count are corrected and recorded', async () => {
  for (const [name, correction] of [['Rebuild the count from zero', '\\+216'], ['Add 1 to the stored count', '−1'], ['Subtract 1 from the stored count', '\\+1']]) {
    await press(button(name));
    await shows('#repair figcaption', /UPDATE|DELETE|corrected/);
    await picture('#repair', 'repair', 600);
    await shows('#repairs tr:first-child .r', new RegExp(`^${correction}$`));
    await shows('#balance:not(.differs) .num', /^216\|216$/);
  }
  await press(button('Check now'));
  await shows('#repair figcaption', /was right/);
});

scenario('The button: the copied HTML stores a like from another site', async () => {
  await picture('#button', 'button');
  await press(button('Like: 4,218', user('Idle')));
  await button('Like: 4,219', user('Idle')).waitFor();
  await press(button('Copy the HTML'));
  await shows('#button figcaption', /Copied/);
  const html = await page.evaluate(() => navigator.clipboard.readText());
  const site = createServer((_, response) => response.setHeader('Content-Type', 'text/html').end(html)).listen(0, '127.0.0.1');
  await once(site, 'listening');
  const [writer, reader] = [await browser.newPage(), await browser.newPage()];
  try {
    for (const visitor of [writer, reader]) await visitor.goto(`http://localhost:${site.address().port}`);
    await button('Like: 0', writer).click();
    await button('Like: 1', reader).waitFor();
  } finally {
    await Promise.all([writer.close(), reader.close()]);
    site.close();
  }
}, { permissions: ['clipboard-read', 'clipboard-write'] });

scenario('On a phone, the navigation is whole, and a tap in Break it shows all four counters and the caption', async () => {
  const hidden = (selector) => page.locator(selector).evaluateAll((nodes) => nodes.filter((node) => {
    const { left, right, top, bottom } = node.getBoundingClientRect();
    return ![[left + 4, top + 4], [right - 4, bottom - 4]].every(([x, y]) => node.contains(document.elementFromPoint(x, y)));
  }).map((node) => node.textContent));
  await page.getByRole('link', { name: 'Break it' }).tap();
  assert.deepEqual(await hidden('nav a, #pause, #scenarios button, #break figcaption'), []);
  await button('Two devices').tap();
  await shows('#break figcaption', /New errors/);
  assert.deepEqual(await hidden('nav a, #pause, #scenarios button, #break figcaption, .lane'), []);
}, { viewport: { width: 375, height: 667 }, hasTouch: true, reducedMotion: 'reduce' });

scenario('Pause motion stops the page until the next click', async () => {
  await press(button('Pause motion'));
  await delay(500);
  const frozen = await texts('.asof');
  await delay(1000);
  assert.equal(await texts('.asof'), frozen);
  await press(button('Like', user('Ben, Europe')));
  await shows('#three figcaption', /Ben's like/);
});

// The scenarios above already cover a width of 1,440 px with the light colour scheme.
for (const [width, colorScheme] of [[375, 'light'], [1440, 'dark']]) {
  scenario(`Every panel works and fits at ${width} px in ${colorScheme}`, async () => {
    for (const [panel, control, key, result] of [
      ['#three', button('Like', user('Ivo, Asia')), 'Space', /Asia after/],
      ['#break', button('Two devices'), 'Space', /Likewise 0/],
      ['#hot', page.locator('#clients'), 'ArrowLeft', /With 64 clients/],
      ['#regions', page.locator('#user'), 'ArrowDown', /Ben's like.*committed/],
      ['#repair', button('Check now'), 'Space', /was right/],
    ]) {
      await press(control, key);
      await shows(`${panel} figcaption`, result);
      assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), width, panel);
    }
    const background = await page.evaluate(() => getComputedStyle(document.body).backgroundColor);
    assert.equal(background, { light: 'rgb(237, 241, 245)', dark: 'rgb(12, 18, 24)' }[colorScheme]);
  }, { viewport: { width, height: 800 }, colorScheme, reducedMotion: 'reduce' });
}

for (const fault of ['Isolate Europe', 'Pause Asia', 'Kill America']) {
  it(`Ctrl-C after "${fault}" and a changed count passes the final check and leaves nothing`, async () => {
    if (demo.child.killed) demo = await startDemo();
    await visit(async () => {
      await press(button(fault));
      await shows('#regions figcaption', /Now send a like/);
      await press(button('Add 1 to the stored count'));
      await shows('#repair figcaption', /UPDATE|corrected/);
    }, { reducedMotion: 'reduce' });
    assert.ok(processesOf(demo).length >= 8, 'the search must find the nodes and databases');
    demo.child.kill('SIGINT');
    assert.deepEqual(await demo.exit, [0, null], demo.output);
    assert.deepEqual([...readdirSync(demo.folder), ...processesOf(demo)], []);
  });
}

it('A second stop signal skips the final check and leaves nothing', async () => {
  demo = await startDemo();
  demo.child.kill('SIGINT');
  await matches(() => demo.output, /traffic stopped/);
  demo.child.kill('SIGHUP');
  await demo.exit;
  assert.match(demo.output, /the final check was skipped/);
  assert.deepEqual([...readdirSync(demo.folder), ...processesOf(demo)], []);
});
