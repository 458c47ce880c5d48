// Tests the console of a real node. The scenarios share a database, which is empty for the first scenario.
// Usage: node console.mjs CHROMIUM LIKEWISE PSQL DATA-FOLDER DATABASE-URL
import assert from 'node:assert/strict';
import { it } from 'node:test';
import {
  audit, likewise, link, mint, origin, page, react, scenario, secret, sql, startNode, stopNode, until, usersOf,
} from './console-harness.mjs';

const scopes = 'likewise:admin likewise:changes';
const markup = `"><img src=//example.invalid onerror=alert(1)>`;
const longest = 'W'.repeat(255);
const hostileIds = [
  markup, longest, 'שלום\u202Ea\u2800', 'javascript:alert(1)', '//example.invalid/a/../b/', '..', '%2F%zz+ ?id=x&#token=x', '__proto__',
];

const byRole = (role, name, parent = page) => parent.getByRole(role, { name, exact: true });
const card = (name) => byRole('region', name);
const dialog = () => byRole('dialog');
const heading = () => page.locator('h1');
const click = (name, parent) => byRole('button', name, parent).click();
const ids = (parent) => parent.locator('bdi').allTextContents();
const shows = (locator, expected) => until(async () => (await locator.allInnerTexts()).join(' ').replace(/\s+/g, ' '), expected);

async function open(view, id) {
  if (page.url() === 'about:blank') await page.goto(origin + link.pathname + link.hash);

  const url = `${origin}/console/#/${view}${id ? `?id=${encodeURIComponent(id)}` : ''}`;
  if (url === await page.evaluate(() => location.href)) return;

  const oldView = await page.locator('main').elementHandle();
  await page.goto(url);
  await until(() => oldView.evaluate((main) => main.isConnected), false);
}

async function enter(label, text) {
  await page.getByLabel(label, { exact: true }).fill(text);
  await page.keyboard.press('Enter');
}

// confirm checks what the open dialog announces, accepts the dialog, and checks the result.
async function confirm(verb, announcement, result) {
  await shows(dialog(), announcement);
  await click(verb, dialog());
  await dialog().waitFor({ state: 'detached' });
  await shows(byRole('status'), result);
}

function importLikes(likes) {
  likewise(['import', '-'], likes.map(([user_id, video_id, created_at]) => JSON.stringify({ user_id, video_id, created_at })).join('\n'));
}

await startNode();

scenario('Each view of an empty site explains itself', async () => {
  for (const [view, text] of Object.entries({
    'video?id=none': /Likes 0 Dislikes 0.*No reactions/,
    'user?id=none': /No reactions.*Nothing to undo/,
    'cleanup': /No visitor reacted.*Nothing to undo/,
    'system': /No problems.*Region local.*postgres.*No repairs/i,
    '%zz': /Page not found/,
    '': /No likes yet.*No recent changes/,
  })) {
    await open(view);
    await shows(byRole('main'), text);
  }
  await audit();
});

scenario('The link signs in for an hour, and its token leaves the address', async () => {
  const { scope, iat, exp } = JSON.parse(Buffer.from(link.hash.split('.')[1], 'base64url'));
  assert.equal(scope, scopes);
  assert.equal(Math.round((exp - iat) / 60), 60);

  await page.goto(origin + link.pathname + link.hash);
  assert.equal(page.url(), `${origin}/console/#/`);
  assert.doesNotMatch(await page.evaluate(() => navigation.entries().map(({ url }) => url).join()), /eyJ/);
  await page.reload();
  await byRole('link', 'System').click();
  await shows(heading(), 'System');

  await page.goto(`${origin}/console/#token=${mint('owner', scopes, -60)}`);
  await shows(byRole('main'), /Sign in.*expired.*likewise console/);
  await audit();

  await page.goto(origin + link.pathname + link.hash);
  await shows(heading(), 'System');
  assert.equal(page.url(), `${origin}/console/#/system`);
});

scenario('A pasted token needs the scopes, and signing out forgets it', async () => {
  await page.goto(origin);
  await enter('Token', mint('ann'));
  await shows(byRole('main'), /^Sign in/);
  await shows(byRole('alert'), /likewise:admin/);

  await enter('Token', mint('owner', 'likewise:admin'));
  await shows(card('Top videos'), /As of/);
  await shows(card('Latest changes'), /likewise:changes/);

  await click('Sign out');
  await page.goto(`${origin}/console`);
  await enter('Token', ` ${mint('owner', scopes)} `);
  await shows(card('Latest changes'), /live/);
});

it('The browser refuses injected markup, inline script, other origins and framing', async () => {
  await page.goto(origin);
  await page.evaluate((otherOrigin) => {
    window.refused = [];
    addEventListener('securitypolicyviolation', (event) => refused.push(event.effectiveDirective));

    const script = document.createElement('script');
    script.text = trustedTypes.createPolicy('test', { createScript: String }).createScript('1');
    document.body.append(script);

    new Image().src = otherOrigin;
    fetch(otherOrigin);
    setTimeout(() => (document.body.innerHTML = '<b>'));
  }, link.origin);
  await until(() => page.evaluate(() => refused.sort()), ['connect-src', 'img-src', 'require-trusted-types-for', 'script-src-elem']);

  await page.goto(`${origin}/healthz`);
  const refusal = page.waitForEvent('console', (message) => message.text().includes('frame-ancestors'));
  await page.evaluate(() => (document.body.innerHTML = '<iframe src="/console/"></iframe>'));
  await refusal;
});

scenario('The overview ranks videos, and shows earlier and new changes', async () => {
  await react('ann', 'pets/cat');
  await react('bob', 'pets/cat');
  await react('ann', 'pets/ant');
  await react('bob', 'pets/ant', 'DISLIKE');
  await react('ann', 'news');

  await open('');
  await shows(card('Latest changes'), /Like news ann .* Dislike pets\/ant bob/);
  await enter('Id prefix', 'pets/');
  await shows(card('Top videos').locator('tbody'), /^ ?pets\/cat 2 0 pets\/ant 1 1$/);
  await click('Most disliked');
  await until(() => ids(card('Top videos')), ['pets/ant']);

  await react('ann', 'news', 'NONE');
  await shows(card('Latest changes'), /Undo news ann .* Like news ann/);
  await shows(card('Activity'), /Likes 4 Dislikes 1 Undos 1/);
  await click('Week');
  await shows(card('Activity'), /Likes 4 .* per 3 hours/);
  await click('Pause');
  await shows(card('Latest changes'), /paused/);

  await enter('Video or user id', 'pets');
  await until(() => ids(card('Videos')), ['pets', 'pets/cat', 'pets/ant']);
  await audit();
});

scenario('Hostile ids stay text, and reach the node unchanged', async () => {
  for (const id of hostileIds) await react(id, id);

  await open('');
  await shows(card('Latest changes'), /__proto__/);
  await audit();

  const targets = await page.locator('a').evaluateAll((links) => links.map(({ href }) => href.split('#/')[0]));
  assert.deepEqual(new Set(targets), new Set([`${origin}/console/`]));

  for (const id of hostileIds) {
    const shown = id.replace('\u202E', 'U+202E').replace('\u2800', 'U+2800');

    await enter('Video or user id', id);
    await shows(card('User'), /1 reaction/);
    await card('Videos').getByRole('link').first().click();
    await shows(card('Counts'), /Likes 1/);
    await until(() => ids(byRole('main')), [shown, shown]);

    await card('Reactions').getByRole('link').click();
    await click('Clear');
    await until(() => ids(dialog()), [shown, shown]);
    await confirm('Clear', /1 reaction from 1 video/, /Removed 1 reaction/);
    assert.deepEqual(await usersOf(id), []);
  }
});

scenario('A video is paged, verified, disabled, deleted and merged', async () => {
  const fans = Array.from({ length: 21 }, (_, i) => `fan-${i}`).sort();
  await Promise.all(fans.map((fan, i) => react(fan, longest, i < 19 ? 'LIKE' : 'DISLIKE')));

  await open('video', longest);
  await shows(card('Counts'), /As of (just now|\d+ s ago) Likes 19 Dislikes 2/);
  await card('Reactions').getByRole('table').waitFor();
  const firstPage = await ids(card('Reactions'));
  await click('Next');
  await until(async () => [...firstPage, ...await ids(card('Reactions'))].sort(), fans);

  await click('Verify');
  await shows(byRole('status'), /correct.*19 likes and 2 dislikes/);
  await audit();
  await click('Previous');
  await until(() => ids(card('Reactions')), firstPage);

  for (const [verb, state, reverse] of [['Disable', /disabled/, 'Enable'], ['Delete', /deleted/, 'Restore']]) {
    await click(verb);
    await audit();
    await confirm(verb, /21 reactions/, state);
    await assert.rejects(react('late', longest));

    await byRole('button', reverse).waitFor();
    await shows(card('Counts'), /Likes 19 Dislikes 2/);
    await click(reverse);
    await shows(byRole('status'), /active/);
  }

  await click('Merge');
  await page.getByLabel('New id').fill(longest);
  await click('Merge', dialog());
  await dialog().getByRole('alert').waitFor();
  await audit();

  await page.getByLabel('New id').fill(markup);
  await confirm('Merge', /21 reactions/, /Moved 21 reactions/);
  await shows(card('Counts'), /Likes 0 Dislikes 0/);
  assert.deepEqual(await usersOf(markup), fans);
});

scenario('A user loses one reaction, and is cleared, restored, merged and erased', async () => {
  const user = markup.padEnd(255, 'W');
  for (const video of ['first', '.', 'constructor']) await react(user, video);

  await open('user', user);
  await until(() => ids(card('Reactions')), ['constructor', '.', 'first']);

  await click('Erase');
  await audit();
  await page.keyboard.press('Escape');
  await shows(page.locator(':focus'), 'Erase');
  await click('Clear');
  await click('Cancel');

  await click('Remove', byRole('row').filter({ hasText: 'first' }));
  await audit();
  await confirm('Remove', /1 reaction/, /Removed 1 reaction/);
  await until(() => ids(card('Reactions')), ['constructor', '.']);
  await audit();

  await click('Clear');
  await confirm('Clear', /2 reactions/, /Removed 2 reactions.*until/);
  await shows(card('Reactions'), /No reactions/);

  await click('Undo', byRole('listitem').filter({ hasText: '2 reactions' }));
  await audit();
  await confirm('Undo', /2 reactions/, /Restored 2 reactions/);
  await until(() => ids(card('Reactions')), ['constructor', '.']);

  await click('Merge');
  await page.getByLabel('New id').fill('../new');
  await audit();
  await confirm('Merge', /2 reactions/, /Moved 2 reactions/);
  assert.deepEqual(await usersOf('.'), ['../new']);

  await open('user', '../new');
  await click('Erase');
  await confirm('Erase', /2 reactions/, /Erased the user/);
  assert.deepEqual(await usersOf('.'), []);
});

scenario('Clearing a burst keeps an earlier like from the same network', async () => {
  const network = 'visitor:0123456789ab:';
  const minutesAgo = (minutes) => new Date(Date.now() - minutes * 60_000);
  const attack = Array.from({ length: 300 }, (_, i) => [network + i, 'post', minutesAgo(10)]); // more than one step
  importLikes([...attack, [`${network}real`, 'post', minutesAgo(70)]]);

  await open('cleanup');
  const burst = card('Networks').getByRole('row').filter({ hasText: '300' });
  await audit();
  await click('Adjust', burst);
  await click('Preview', burst);
  await audit();
  await confirm('Clear', /300 reactions from 1 video.*post 300/, /Removed 300 reactions/);
  assert.deepEqual(await usersOf('post'), [`${network}real`]);

  await click('Undo', byRole('listitem').filter({ hasText: network }));
  await confirm('Undo', /300 reactions/, /Restored 300 reactions/);

  await click('Preview', card('Users by prefix')); // "Adjust" has filled the form, in the browser's time zone
  await confirm('Clear', /300 reactions/, /Removed 300 reactions/);

  await open('user', `${network}7`);
  await click('Undo');
  await confirm('Undo', /1 reaction/, /Restored 1 reaction/);
  assert.deepEqual(await usersOf('post'), [`${network}7`, `${network}real`]);
});

scenario('Invented ids are cleared once the node has a pattern, and an outage is explained', async () => {
  for (const video of ['real', '~junk', `~${markup}`]) await react('eve', video);

  await open('cleanup');
  await click('Preview', card('Invented ids'));
  await shows(dialog().getByRole('alert'), /--video-ids/);
  assert.ok(await byRole('button', 'Clear', dialog()).isDisabled());

  await stopNode();
  try {
    for (const view of ['', 'system', 'user?id=eve', 'search?id=eve', 'video?id=~junk']) {
      await open(view);
      await shows(byRole('alert'), /The node does not answer/);
    }
    await audit();
  } finally {
    await startNode('--video-ids', '[^~].*');
  }

  await click('Try again', card('Reactions'));
  await shows(card('Reactions'), /eve/);
  await page.reload();
  await shows(card('Counts'), /Likes 1/);

  await open('cleanup');
  await click('Preview', card('Invented ids'));
  await confirm('Clear', /2 reactions from 2 videos/, /Removed 2 reactions/);
  assert.deepEqual(await usersOf('~junk'), []);
  assert.deepEqual(await usersOf('real'), ['eve']);
});

scenario('A wrong count, its repair and a problem of the node are shown', async () => {
  await stopNode();
  await startNode('--jwks-url', 'https://127.0.0.1:1/keys', '--jwt-secret', secret());
  await react('ann', '<i>drift');
  sql(`UPDATE likewise.counter_shards SET likes = 5 WHERE video_id = '<i>drift'`);

  await open('video', '<i>drift');
  await click('Verify');
  await shows(byRole('alert'), /5 likes.*recount finds 1 like/);
  likewise(['reconcile', '<i>drift']);

  await open('');
  await shows(card('Problems'), /--jwks-url/);
  await open('system');
  await shows(card('Repairs'), /<i>drift.*5 likes/);
  await shows(card('Problems'), /--jwks-url/);
  await audit();
});
