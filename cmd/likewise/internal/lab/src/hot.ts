// The panel "Hot video". The designs are measured one at a time, because they would slow each other down.
import { call, type Measurement } from './api';
import { $, $$, caption, count, h, millis, report, set, text } from './dom';
import { sleep, untilVisible } from './motion';

const panel = '#hot';
const levels = [1, 8, 64, 256, 1024, 2048]; // clients
const noise = 1.5; // two rates that differ by a smaller factor count as equal
const designs = [
  { id: 'row', color: 'limited', name: 'One row', note: 'Each like locks the counter row until its commit is on disk. All others wait.' },
  { id: 'shards', color: 'limited', name: '64 rows', note: 'The count is a sum of rows. Each like still needs its own transaction.' },
  { id: 'group', color: 'likewise', name: 'Likewise, group commit', note: 'All waiting likes share one transaction and one commit.' },
  { id: 'async', color: 'likewise', name: 'Likewise, asynchronous', note: 'Group commit stores the likes. A background job counts them.' },
];

const clientsInput = $<HTMLInputElement>('#clients');
const shareInput = $<HTMLInputElement>('#share');
const results = new Map<string, Measurement>();
const resultsOf = (design: string) => levels.map((_, level) => results.get(`${design} ${shareInput.value} ${level}`));
const rate = (n: number) => Number(n.toPrecision(2)).toLocaleString('en');
const clients = (level: number) => `${count(levels[level])} client${level ? 's' : ''}`;
let lastRun = 0;
let sweeping = false;
let inFlight: Promise<unknown> | undefined; // the latest request; queued requests would use up the browser's connections

/** Returns the first level that no other level clearly beats, or -1 while a level is not measured. */
function limitOf(measured: (Measurement | undefined)[]) {
  const rates = measured.map((result) => result?.perSecond ?? NaN);
  return rates.findIndex((perSecond) => noise * perSecond >= Math.max(...rates));
}

function draw() {
  const chosen = clientsInput.valueAsNumber;
  text($('#clients-value'), count(levels[chosen]));
  set(clientsInput, { 'aria-valuetext': clients(chosen) });
  text($('#sweep'), sweeping ? 'Stop measuring' : 'Find every limit');
  text($('#share-value'), `${shareInput.value} %`);
  const highest = Math.max(1, ...designs.flatMap(({ id }) => resultsOf(id).map((result) => result?.perSecond ?? 0)));
  $$('.load').forEach((row, i) => {
    const measured = resultsOf(designs[i].id);
    const [limit, current] = [limitOf(measured), measured[chosen]];
    $$('.steps span', row).forEach((bar, level) => {
      text(bar, measured[level] ? rate(measured[level].perSecond) : '');
      set(bar, { '--x': (measured[level]?.perSecond ?? 0) / highest });
      bar.classList.toggle('chosen', level === chosen);
      bar.classList.toggle('flat', limit >= 0 && level > limit);
    });
    text($('.limit', row), limit < 0 ? '' : `${limit === levels.length - 1 ? 'Still scales' : 'Stops scaling'} at ${clients(limit)}`);
    text($('.rate', row), current ? rate(current.perSecond) : '–');
    text($('.wait', row), current ? millis(current.wait) : '–');
  });
}

/** Measures all designs at some levels. A later call cancels the remaining measurements. */
async function measure(wanted: number[]) {
  const [thisRun, share] = [++lastRun, shareInput.valueAsNumber];
  sweeping = wanted.length > 1;
  draw();
  await sleep(300); // arrow keys change a slider several times
  for (const level of wanted) {
    for (const { id, name } of designs) {
      await inFlight;
      if (thisRun !== lastRun) return;
      clientsInput.valueAsNumber = level;
      draw();
      caption(panel, `Measuring “${name}” with ${clients(level)} … ${sweeping ? 'All bars take a minute or more. You can stop at any time.' : ''}`);
      const { reply, error } = await (inFlight = call('measure', { design: id, clients: levels[level], share }));
      if (thisRun !== lastRun) return;
      if (!reply) return stop(`The measurement failed: ${error}.`);
      results.set(`${id} ${share} ${level}`, reply);
      draw();
      await sleep(0);
    }
  }
  if (thisRun === lastRun) stop(summary(wanted.at(-1)!, share));
}

function stop(sentence: string) {
  lastRun++;
  sweeping = false;
  draw();
  report(panel, sentence);
}

/** Compares two measured rates in words. */
function compare(perSecond: number, other: number) {
  if (perSecond > noise * other) return other ? `${rate(perSecond / other)} times as many` : 'more';
  return other > noise * perSecond ? 'fewer' : 'about as many';
}

/** Explains a difference only if the bars show it. */
function summary(level: number, share: number) {
  const [row, shards, group, async] = designs.map(({ id }) => resultsOf(id)[level]!.perSecond);
  const reason = level === 0 ? 'A single client never waits for a lock, and has no other likes to share a commit with.'
    : Math.max(group, async) <= noise * row ? 'Shared commits brought no clear gain in this run.'
    : shards > noise * row ? 'More rows shorten the queue for a row’s lock, and group commit needs fewer commits.'
    : 'More rows alone brought no clear gain: each like still needs its own transaction.';
  return `With ${clients(level)} and a share of ${share} %, one row stored ${rate(row)} likes a second. Against that, 64 rows stored ${compare(shards, row)}, `
    + `group commit ${compare(group, row)}, and asynchronous counting ${compare(async, row)}. ${reason}`;
}

export async function startHot() {
  $('#loads').append(
    h('div.loadhead.head', h('span'), h('div.steps', h('span.axis', 'Likes stored per second, by number of clients'), ...levels.map((n) => h('b', count(n)))),
      h('span.unit', 'Likes stored'), h('span.unit', 'Median wait')),
    ...designs.map(({ color, name, note }) => h(`div.load.${color}`,
      h('div', h('h3', name), h('p', note), h('p.limit')),
      h('div.steps', ...levels.map(() => h('span'))),
      h('div', h('b.num.rate'), h('span.unit', 'per second')),
      h('div', h('b.num.wait'), h('span.unit', 'ms')))));
  for (const input of [clientsInput, shareInput]) {
    input.oninput = () => measure([clientsInput.valueAsNumber]);
  }
  $('#sweep').onclick = () => (sweeping ? stop('Stopped. The measured bars stay.') : measure([...levels.keys()]));
  draw();
  await untilVisible('.load.likewise');
  if (lastRun === 0) measure([clientsInput.valueAsNumber]);
}
