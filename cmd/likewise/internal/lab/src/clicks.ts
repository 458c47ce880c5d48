// The panel "Break it": four counters get the same clicks.
import { call, newID, type Click, type Counters } from './api';
import { $, $$, button, caption, count, h, millis, report, set, signed, svg, text } from './dom';
import { like, scenarios, type Scenario, type Step } from './scenarios';
import { animate, sleep } from './motion';

const panel = '#break';

interface Design {
  id: 'blind' | 'toggle' | 'readwrite' | 'likewise';
  name: string;
  sql: string;
  /** The request's text for a like and for a dislike. */
  requests: [string, string];
  describe(after: Counters, before: Counters): string[];
}

const designs: Design[] = [
  {
    id: 'blind', name: 'Blind counter', sql: 'likes = likes + 1', requests: ['likes +1', 'dislikes +1'],
    describe: ({ effects }) => effects.map(({ blind }) => `${blind - 1} + 1`),
  },
  {
    id: 'toggle', name: 'Toggle', sql: 'liked = NOT liked', requests: ['flip like', 'flip dislike'],
    describe: ({ effects }) => effects.map(({ liked }) => (liked ? 'off → on' : 'on → off')),
  },
  {
    id: 'readwrite', name: 'Read-then-write', sql: 'n = likes; likes = n + 1', requests: ['likes +1', 'dislikes +1'],
    describe: ({ effects }) => effects.slice(0, 1).map(({ read }) => `${effects.length > 1 ? 'both ' : ''}read ${read}, wrote ${read + 1}`),
  },
  {
    id: 'likewise', name: 'Likewise', sql: "reaction = 'LIKE'", requests: ['set LIKE', 'set DISLIKE'],
    describe: ({ users, effects }, before) =>
      users < before.users ? ['LIKE → DISLIKE'] : effects.map((_, i) => (i < users - before.users ? 'NONE → LIKE' : 'already LIKE')),
  },
];

const laneElement = ({ id }: Design, selector = '') => $(`.lane.${id} ${selector}`);
let video = '';
let history: Counters[] = [];
let queue: Promise<unknown> = Promise.resolve();
let waiting = 0; // tasks in the queue that have not started

/** Runs a task after the running task, so that each result belongs to one click. A later click replaces a waiting scenario. */
function enqueue(task: () => unknown) {
  const picture = $(`${panel} .picture`);
  if (picture.getBoundingClientRect().height < innerHeight) picture.scrollIntoView({ block: 'nearest' });

  waiting++;
  queue = queue.then(() => {
    waiting--;
    picture.classList.add('running');
    if (waiting === 0 || task === reset) return task();
  }).catch((error: Error) => {
    reset(); // some counters may have missed a click
    report(panel, `The counters start again, because a request failed: ${error.message}.`);
  }).finally(() => picture.classList.remove('running'));
}

function reset() {
  video = newID();
  history = [{ blind: 0, toggle: 0, readwrite: 0, likewise: 0, users: 0, effects: [] }];
  designs.forEach((design) => text(laneElement(design, 'small'), ''));
  $('.timeline').replaceChildren(h('li.now', 'Each design sends its request from the phone, left, to the database, right.'));
  caption(panel, 'This is a new video, and all four counts are right. Choose a scenario.');
  draw();
}

function draw() {
  const last = history.at(-1)!;
  const highest = history.reduce((most, point) => Math.max(most, ...designs.map(({ id }) => Math.abs(point[id] - point.users))), 2);
  const width = 100 / Math.max(6, history.length);
  for (const design of designs) {
    const line = `M0 28${history.map((point) => `V${28 - ((point[design.id] - point.users) / highest) * 25}h${width}`).join('')}`;
    set(laneElement(design, '.curve'), { d: line });
    set(laneElement(design, '.area'), { d: `${line}V28Z` });
    text(laneElement(design, '.out .num'), count(last[design.id]));
    text(laneElement(design, '.expected .num'), count(last.users));
    text(laneElement(design, '.error .num'), signed(last[design.id] - last.users));
    laneElement(design).classList.toggle('differs', last[design.id] !== last.users);
  }
}

async function sendClicks(groups: Click[][]) {
  const { reply, error } = await call('clicks', { video, groups });
  if (!reply) throw new Error(error);
  history.push(reply);
  draw();
}

/** Moves one message per click along each design's line. Without a label, the message is the request. */
async function animateMessages(clicks: Click[], from: number, to: number, ms: number, classes = '', label?: string) {
  const messages = designs.flatMap((design) => clicks.map(({ reaction }, i) => {
    const message = h(`span.msg${classes}`, label ?? design.requests[reaction === 'LIKE' ? 0 : 1]);
    return laneElement(design, '.wire').appendChild(set(message, { '--track': `${(2 * i + 1 - clicks.length) * 14}px` }));
  }));
  await animate(ms, (done) => messages.forEach((message) => set(message, { '--p': from + (to - from) * done })));
  messages.forEach((message) => message.remove());
}

async function animateReply({ clicks, lostReply }: Step) {
  await animateMessages(clicks, 1, lostReply ? 0.5 : 0, lostReply ? 400 : 800, '.reply', 'ok');
  if (lostReply) await animateMessages(clicks, 0.5, 0.5, 800, '.reply.gone', 'lost');
}

async function runScenario({ name, steps: stepsOf, explanation }: Scenario) {
  const [steps, start] = [stepsOf(newID()), history.at(-1)!];
  caption(panel, `${name} …`);
  $('.timeline').replaceChildren(...steps.map(({ description }) => h('li', description)));
  const arrivals = steps.map(async ({ at, clicks }, i) => {
    await animate(at, () => {});
    $$('.timeline li').forEach((item, k) => item.classList.toggle('now', i === k));
    await animateMessages(clicks, 0, 1, 1000);
  });
  const notes = designs.map((): string[] => []);
  for (const [i, step] of steps.entries()) {
    await arrivals[i];
    const sent = performance.now();
    await sendClicks([step.clicks]);
    $$('.timeline li')[i].append(` (${millis(performance.now() - sent)} ms in real time)`);
    designs.forEach((design, k) => {
      notes[k].push(design.describe(history.at(-1)!, history.at(-2)!).join('; ') || 'the like stays');
      text(laneElement(design, 'small'), notes[k].join('; '));
    });
    animateReply(step);
  }
  summarize(name, start, explanation);
}

function setSending(sending: boolean) {
  $('#lanes').classList.toggle('busy', sending);
  text($('#scenarios .main'), sending ? 'Stop sending' : 'Send 1,000 users');
}

/** Sends the users in rounds of 40. A click on any control ends the run after the current round. */
async function runManyUsers() {
  const start = history.at(-1)!;
  let sent = 0;
  $('.timeline').replaceChildren(h('li.now', '1,000 users like the video. One in eight hits a race or a retry, and some of these switch to dislike.'));
  designs.forEach((design) => text(laneElement(design, 'small'), ''));
  setSending(true);
  try {
    for (let round = 0; round < 25 && !waiting; round++) {
      caption(panel, `${count(sent)} of 1,000 users …`);
      const stepLists = [0, 1, 2, 3].map((i) => scenarios[(round + i) % scenarios.length].steps(newID()));
      const scenarioUsers = new Set(stepLists.flatMap(([{ clicks }]) => clicks.map(({ user }) => user))).size;
      await sendClicks([...stepLists.map(([first]) => first.clicks), ...Array.from({ length: 40 - scenarioUsers }, () => [like(newID())])]);
      await sendClicks(stepLists.flatMap((steps) => steps.slice(1).map(({ clicks }) => clicks)));
      sent += 40;
      await sleep(0);
    }
  } finally {
    setSending(false);
  }
  summarize(`${count(sent)} users`, start, 'The errors add up, and a bare number cannot tell which likes were wrong.');
}

function summarize(name: string, start: Counters, explanation: string) {
  const last = history.at(-1)!;
  const errors = designs.map((design) => `${design.name} ${signed(last[design.id] - last.users - (start[design.id] - start.users))}`);
  report(panel, `${name}. ${explanation} New errors: ${errors.join(', ')}.`);
}

function lane({ id, name, sql, requests }: Design) {
  return h(`div.lane.${id}`,
    h('div', h('h3', name), h('code', sql)),
    set(h('div.wire', h('span.msg.rest', requests[0]), h('small')), { 'aria-hidden': true, '--p': 0 }),
    h('div.out', h('b.num')),
    $('.equation .sign').cloneNode(true),
    h('div.out.expected', h('b.num')),
    h('div.error', svg('viewBox="0 0 100 56" preserveAspectRatio="none"', '<line x2="100" y1="28" y2="28"/><path class="area"/><path class="curve"/>'), h('b.num')));
}

export function startClicks() {
  $('#lanes').append(
    h('div.lanehead', h('ol.timeline'), h('span.unit.counted', 'Count'), h('span'), h('span.head', 'Users who like it'), h('span.head', 'Error over time')),
    ...designs.map(lane));
  $('#scenarios').append(
    ...scenarios.map((scenario) => button('btn', () => enqueue(() => runScenario(scenario)), svg('viewBox="0 0 28 20"', `<path d="${scenario.icon}"/>`), scenario.name)),
    button('btn.main', () => enqueue($('#lanes').matches('.busy') ? () => {} : runManyUsers), 'Send 1,000 users'),
    button('btn.quiet', () => enqueue(reset), 'Start again'));
  reset();
}
