// The panel "Three regions": each region's count, its as-of, and the recent reactions.
import { call, newID, regionName, type Counts, type Region, type Setup } from './api';
import { $, caption, clamp, count, h, report, seconds, set, text } from './dom';
import { reducedMotion, repeat } from './motion';

const panel = '#three';
const legend = 'Each dot is a reaction, and moves right as it gets older. A count includes every reaction to the right of its as-of line.';
const stripMillis = 4000; // the age at the right edge of a strip

interface Reaction {
  committedAt: number;
  /** By region: when its count certainly included the reaction. */
  shownAt: Map<string, number>;
  dots: Map<string, HTMLElement>;
}

/** The last counts of each region that serves counts. */
export const latest = new Map<string, Counts>();
/** The time of the demo's machine. */
export const now = () => performance.now() + clockOffset;

let clockOffset = 0;
let reactions: Reaction[] = [];
let tracked: { reaction: Reaction; name: string } | undefined;
const rows = new Map<string, HTMLElement>();

function receive(region: string, counts: Counts) {
  const offset = counts.now - performance.now();
  if (offset > clockOffset || offset < clockOffset - 5000) clockOffset = offset; // the fastest reply is the most exact
  if (counts.asOf >= (latest.get(region)?.asOf ?? 0)) latest.set(region, counts);
}

async function send(region: string, user: string, wanted: string, initial = '') {
  const { reply } = await call('react', { region, video: 'cat', user, reaction: wanted.toUpperCase(), key: newID() });
  if (!reply?.committedAt) return;
  const reaction: Reaction = { committedAt: reply.committedAt, shownAt: new Map(), dots: new Map() };
  for (const [id, row] of rows) {
    reaction.dots.set(id, $('.strip', row).appendChild(set(h(initial ? 'i.mine' : 'i', initial), { 'aria-hidden': true })));
  }
  if (reply.counts) receive(region, reply.counts);
  reactions.push(reaction);
  return reaction;
}

/** A user has one write in flight at a time, and the last click wins. */
function userButton(region: string, name: string, confirmed: string) {
  const control = set(h('like-button'), { bare: '', label: `${name}, ${regionName(region)}`, reaction: confirmed, state: 'ready' });
  control.addEventListener('reaction', async (event) => {
    set(control, { reaction: (event as CustomEvent<string>).detail });
    if (control.getAttribute('state') === 'pending') return;
    set(control, { state: 'pending' });
    for (let wanted; (wanted = control.getAttribute('reaction')!) !== confirmed; confirmed = wanted) {
      const action = `${name}'s ${wanted === 'none' ? 'undo' : wanted}`;
      const reaction = await send(region, name, wanted, name[0]);
      tracked = reaction && { reaction, name: action };
      if (!reaction) {
        set(control, { reaction: confirmed, state: 'error' });
        return report(panel, `${regionName(region)} did not confirm ${action}, so its outcome is unknown. End the fault under “Region faults”, and click again.`);
      }
    }
    set(control, { state: 'ready' });
  });
  return h('div.user', name, control);
}

function regionRow({ id, users }: Region) {
  const buttons = users.map(({ name, reaction }) => userButton(id, name, reaction.toLowerCase()));
  rows.set(id, h('div.place',
    h('div', h('h3', regionName(id)), h('div.users', ...buttons)),
    h('div.strip', h('div.in'), h('span.asof.num')),
    h('div.total', h('b.num'), h('span.likes'), h('br'), h('span.dislikes'))));
  return rows.get(id)!;
}

function drawRegion(row: HTMLElement, id: string) {
  const counts = latest.get(id);
  const age = counts ? now() - counts.asOf : Infinity;
  row.classList.toggle('fault', age > stripMillis);
  set($('.strip', row), { '--x': clamp(age / stripMillis, 0, 0.995) });
  text($('.asof', row), counts ? `as of ${seconds(age)} ago` : 'no reply');
  text($('.total b', row), counts ? count(counts.likes) : '–');
  text($('.likes', row), counts?.likes === 1 ? 'like' : 'likes');
  text($('.dislikes', row), `${counts ? count(counts.dislikes) : '–'} dislike${counts?.dislikes === 1 ? '' : 's'}`);
  for (const { committedAt, shownAt, dots } of reactions) {
    if (counts && counts.asOf > committedAt && !shownAt.has(id)) shownAt.set(id, counts.now);
    set(dots.get(id)!, { '--a': (now() - committedAt) / stripMillis }).classList.toggle('counted', shownAt.has(id));
  }
}

let drawnAt = 0;

function draw() {
  if (tracked && performance.now() - drawnAt > 3000 && now() - tracked.reaction.committedAt > 3000) {
    caption(panel, legend); // the page did not poll meanwhile, so the times would be wrong
    tracked = undefined;
  }
  drawnAt = performance.now();
  const expired = reactions.filter((r) => r !== tracked?.reaction && now() - r.committedAt > stripMillis * 1.1);
  expired.forEach((r) => r.dots.forEach((dot) => dot.remove()));
  reactions = reactions.filter((r) => !expired.includes(r));
  rows.forEach(drawRegion);
  if (!tracked) return;
  const { committedAt, shownAt } = tracked.reaction;
  const parts = [...rows.keys()].map((id) => `${regionName(id)} ${shownAt.has(id) ? `after ${seconds(shownAt.get(id)! - committedAt)}` : 'not yet'}`);
  const sentence = `${tracked.name} is stored. Each count is guaranteed to include it once its as-of has passed it: ${parts.join(', ')}. A count may include it earlier.`;
  if (shownAt.size < rows.size) return caption(panel, sentence);
  report(panel, sentence);
  tracked = undefined;
}

export function startCounts({ regions }: Setup) {
  $('#strips').append(
    ...['Users', 'Reactions of the last 4 seconds', 'Count'].map((title) => h('span.head', title)),
    ...regions.map(regionRow),
    h('div.ages.head', ...['now', '1 s', '2 s', '3 s', '4 s ago'].map((age) => h('span', age))));
  caption(panel, legend);
  for (const { id } of regions) {
    repeat([panel, '#regions'], 250, async () => {
      const { reply } = await call('counts', { region: id });
      if (reply) receive(id, reply);
      else latest.delete(id);
    });
  }
  repeat([panel], reducedMotion.matches ? 1000 : 10, draw);
  repeat([panel], 700, () => {
    const { id } = regions[Math.floor(Math.random() * regions.length)];
    return $<HTMLInputElement>('#others').checked && send(id, newID(), Math.random() < 0.85 ? 'like' : 'dislike');
  });
}
