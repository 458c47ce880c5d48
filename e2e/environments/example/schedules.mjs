// Runs the bundled client against a scripted server, in virtual time, with random clicks, latencies and losses.
// It prints the first violation with its seed. Usage: node schedules.mjs [ignore-keys | false-as-of]
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';

const bundle = readFileSync(new URL('../../../regions/web/likewise.mjs', import.meta.url), 'base64');
const { Client } = await import(`data:text/javascript;base64,${bundle}`);
const fault = process.argv[2];
const schedules = 1000;
const reactions = ['none', 'like', 'dislike'];

let now, timers, randomState;
Math.random = () => (randomState = (Math.imul(randomState, 1664525) + 1013904223) >>> 0) / 2 ** 32;
Error.stackTraceLimit = 0; // each stack frame would contain the whole data: URL
const between = (low, high) => low + Math.floor(Math.random() * (high - low + 1));
const pick = (list) => list[between(0, list.length - 1)];
const sleep = (delay) => new Promise((resolve) => setTimeout(resolve, delay));
// Like protobuf's JSON, this format drops a fraction of zero.
const timestamp = (time) => new Date(1e12 + time).toISOString().replace('.000', '');

globalThis.setTimeout = (run, delay = 0) => {
  const timer = { run, at: now + Math.round(delay) };
  timers.splice(timers.findLastIndex((other) => other.at <= timer.at) + 1, 0, timer);
  return timer;
};
globalThis.clearTimeout = (timer) => (timers = timers.filter((other) => other !== timer));
globalThis.addEventListener = () => {};
globalThis.document = { addEventListener };
globalThis.BroadcastChannel = class { postMessage() {} };
Object.defineProperty(globalThis, 'navigator', { value: {} });

async function advance(duration) {
  const end = now + duration;
  for (await new Promise(setImmediate); timers[0]?.at <= end; await new Promise(setImmediate)) {
    now = timers[0].at;
    timers.shift().run();
  }
  now = end;
}

// Server is the scripted server. Other users react in groups of ten, so a count's last digit shows whether the tested user is counted.
class Server {
  history = [{ at: -Infinity, reaction: pick(reactions), others: pick([0, 50]) }];
  commits = new Map();
  lossRate = pick([0, 0.2, 0.6]);
  maxLatency = pick([150, 1500]);
  writesInFlight = 0;
  overlapped = false;

  get current() { return this.history.at(-1); }
  change(fields) { this.history.push({ ...this.current, ...fields, at: now }); }
  fails() { return Math.random() < this.lossRate; }
  travel() { return sleep(between(50, this.maxLatency)); }

  counts(time = now, asOf = time) {
    const { reaction, others } = this.history.findLast((state) => state.at <= time);
    return { likes: `${others + (reaction === 'like')}`, dislikes: `${others + (reaction === 'dislike')}`, asOf: timestamp(asOf) };
  }

  // Cached counts include all writes before their as-of, and may include later writes.
  cached() {
    const asOf = now - between(0, 2000);
    return { outcomes: [{ videoId: 'cat', counts: this.counts(between(asOf, now), fault === 'false-as-of' ? now : asOf) }] };
  }

  handle(url, body) {
    if (url.includes('ownReaction')) {
      const result = { counts: this.counts(), ownReaction: { reaction: this.current.reaction.toUpperCase() } };
      if (this.fails()) Object.assign(result, { counts: this.counts(now - 60_000), countsMayLackOwnReaction: true });
      return { outcomes: [{ videoId: 'cat', ...(this.fails() ? { error: { code: 'unavailable' } } : result) }] };
    }
    if (!body) return this.cached();
    assert.equal(url, '/v1/votes');
    const { action, idempotencyKey } = JSON.parse(body);
    if (!this.commits.has(idempotencyKey) || fault === 'ignore-keys') {
      this.change({ reaction: action });
      this.commits.set(idempotencyKey, timestamp(now));
    }
    return { committedAt: this.commits.get(idempotencyKey), counts: this.fails() ? undefined : this.counts(now, now - 2000) };
  }

  // Each event arrives in two chunks.
  async *events() {
    do {
      const event = Buffer.from(`: comment\n\ndata: ${JSON.stringify(this.cached())}\n\n`);
      const cut = between(1, event.length - 1);
      await sleep(this.lossRate || now < 20_000 ? between(100, 1500) : 10_000);
      yield* [event.subarray(0, cut), event.subarray(cut)];
    } while (between(0, 20));
  }

  async reply(url, { body }) {
    const loss = this.fails() && pick(['request', 'reply', 'late', 'timeout', 401, 429, 503]);
    await this.travel();
    if (loss === 'late') setTimeout(() => this.handle(url, body), between(0, 30_000));
    const result = [false, 'reply', 'timeout', 503].includes(loss) && this.handle(url, body);
    await (loss === 'timeout' ? new Promise(() => {}) : this.travel());
    if (typeof loss === 'string') throw new TypeError('Failed to fetch');
    const headers = new Map([['Retry-After', body ? pick(['1', '1', '4', '3600']) : '1']]);
    if (loss) return { status: loss === 401 && !body ? 502 : loss, headers, json: async () => ({}) };
    const events = this.events();
    return { ok: true, text: async () => JSON.stringify(result), body: { getReader: () => ({ read: () => events.next() }) } };
  }

  fetch = (url, init) => {
    const aborted = new Promise((resolve, reject) => (init.signal.onabort = () => reject(init.signal.reason)));
    const reply = Promise.race([this.reply(url, init), aborted]);
    if (!init.body) return reply;
    this.overlapped ||= ++this.writesInFlight > 1;
    return reply.finally(() => this.writesInFlight--);
  };
}

// The shown counts must include the user at most once. If the client has read the user's reaction and no message
// was lost (exact), the counts must include exactly the shown reaction.
function checkShare({ reaction, counts, exact }) {
  const share = [counts.likes % 10, counts.dislikes % 10];
  if (exact) assert.deepEqual(share, [+(reaction === 'like'), +(reaction === 'dislike')], 'the user is not counted exactly once');
  assert.ok(share[0] + share[1] <= 1, 'the user is not counted exactly once');
}

async function runSchedule(seed) {
  [now, timers, randomState] = [0, [], Math.imul(seed, 2654435761)];
  const server = new Server();
  globalThis.fetch = server.fetch;
  navigator.locks = seed % 4 ? { request: async (name, options, lead) => lead() } : undefined; // without locks, the client polls
  // Each call renews the token, which must not drop a pending click.
  const client = new Client({ url: '', token: () => `e30.${btoa(JSON.stringify({ uid: 'ann', jti: Math.random() }))}.x` });
  const video = client.video('cat');
  const views = [];
  let exact = false;
  video.subscribe((view) => view.counts && views.push({ ...view, exact }));
  await advance(pick([0, 500, 3001, 3001]));
  exact = now > 3000 && !server.lossRate;

  let lastClick, lastClickAt;
  let unresolved = 0;
  let longestPending = 0;
  for (let clicks = between(1, 10); clicks > 0; clicks--) {
    [lastClick, lastClickAt] = [pick(reactions), now];
    unresolved++;
    video.set(lastClick).then(() => {
      unresolved--;
      longestPending = Math.max(longestPending, now - lastClickAt);
    });
    assert.equal(video.view.reaction, lastClick, 'the click is not shown at once');
    setTimeout(() => server.change({ others: server.current.others + 10 }), between(0, 10_000));
    if (!between(0, 4)) setTimeout(() => client.refresh(), between(0, 5000));
    await advance(between(0, pick([100, 100, 2000, 20_000])));
  }
  server.lossRate = 0;
  await advance(20_000);
  assert.ok(!unresolved && longestPending <= 20_000, 'a click was pending for over 20 s');
  video.retry(); // does nothing unless the video is in the error state
  await advance(100_000);

  assert.equal(server.current.reaction, lastClick, 'the last click was lost');
  if (fault === 'ignore-keys') return;
  assert.ok(!server.overlapped, 'two writes were in flight');
  views.forEach(checkShare);
  const { reaction, state, counts } = views.at(-1);
  const { likes, dislikes } = server.counts();
  assert.deepEqual([reaction, state, counts], [lastClick, 'ready', { likes: +likes, dislikes: +dislikes }]);
}

let seed = 1;
try {
  for (; seed <= schedules; seed++) await runSchedule(seed);
  console.log(`${schedules} schedules passed`);
} catch (error) {
  console.log(`seed ${seed}: ${error.message}`);
}
