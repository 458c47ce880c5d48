// The panel "Region faults": the map of slots, the faults, and the path of a like.
import { call, newID, regionName, type Fault, type Region, type Setup } from './api';
import { latest, now } from './counts';
import { $, $$, button, caption, h, report, seconds, set, svg, text } from './dom';
import { repeat, untilVisible } from './motion';
import { clearPath, showPath } from './path';

const panel = '#regions';
const faults = [
  { kind: 'isolated', start: 'Isolate', end: 'Reconnect', effect: 'Its nodes run, but their calls to other regions get no reply.' },
  { kind: 'paused', start: 'Pause', end: 'Resume', effect: 'Its nodes are frozen. Callers notice that only after a timeout.' },
  { kind: 'killed', start: 'Kill', end: 'Restart', effect: 'Its nodes have crashed. Callers notice that at once, because connections are refused.' },
];

const userSelect = $<HTMLSelectElement>('#user');
const videoSelect = $<HTMLSelectElement>('#video');
const areas = new Map<string, HTMLElement>();
let setup: Setup;
let fault: Fault | null = null;
let serving: string[]; // the region that gets each slot's writes
let lastAction = 0; // a reply to an earlier action is ignored

const userRegion = () => setup.regions.find(({ users }) => users.some(({ name }) => name === userSelect.value))!.id;
const regionOfNode = (node: string) => setup.regions.find(({ nodes }) => nodes.includes(node))!.id;

/** Slots shrink when a region serves more of them. */
function drawSlots(area: HTMLElement, id: string) {
  const [map, dock] = [$('#map'), $('.dock', area)].map((node) => node.getBoundingClientRect());
  const served = [...$$('.slot').entries()].filter(([slot]) => serving[slot] === id);
  let size = 21;
  while (size > 4 && Math.floor(dock.width / size) * Math.floor(dock.height / size) < served.length) size -= 0.25;
  const columns = Math.floor(dock.width / size);
  served.forEach(([slot, square], i) => {
    const [x, y] = [dock.x - map.x + (i % columns) * size, dock.y - map.y + Math.floor(i / columns) * size];
    square.style.transform = `translate(${x}px, ${y}px) scale(${(size - 3) / 20})`;
    square.classList.toggle('away', setup.homes[slot] !== id);
  });
  text($('.slots', area), `${served.length} slots`);
}

function drawState(area: HTMLElement, id: string) {
  const [state, counts] = [fault?.region === id ? fault.kind : '', latest.get(id)];
  area.classList.toggle('fault', state !== '');
  area.classList.toggle('calls', id === userRegion());
  text($('.phone span', area), userSelect.value);
  text($('em', area), state);
  text($('.age', area), counts ? `count ${seconds(now() - counts.asOf)} old` : 'no count');
  $$('button', area).forEach((control, i) => {
    const label = faults[i][faults[i].kind === state ? 'end' : 'start'];
    text(set(control, { 'aria-label': `${label} ${regionName(id)}` }), label);
    control.classList.toggle('main', faults[i].kind === state);
  });
}

function draw() {
  areas.forEach(drawState);
  areas.forEach(drawSlots);
}

async function readRoutes() {
  const before = fault;
  const { reply } = await call('routes', { region: userRegion() });
  if (!reply || fault !== before) return; // a click has changed the fault meanwhile
  fault = reply.fault;
  serving = reply.slots?.map(regionOfNode) ?? [];
  text($('#viewpoint'), reply.node ? `The view of node ${reply.node} in ${regionName(regionOfNode(reply.node))}: where it sends each slot's likes now.`
    : 'No node replies, so the map shows no slots.');
  draw();
}

async function toggleFault(region: string, { kind, effect }: (typeof faults)[number]) {
  const next = fault?.region === region && fault.kind === kind ? null : { region, kind };
  const replaced = next && fault ? 'The earlier fault has ended. ' : '';
  lastAction++;
  clearPath();
  caption(panel, 'Waiting for the nodes …');
  const { error } = await call('fault', next ?? {});
  if (error) return report(panel, `The fault could not be changed: ${error}.`);
  fault = next;
  draw();
  if (!next) return report(panel, `The fault in ${regionName(region)} has ended. Its slots return when its nodes reply again.`);
  const database = kind !== 'isolated' ? ' The database keeps running.' : !setup.primary ? ''
    : ` ${region === setup.primary ? 'The other regions' : 'They'} cannot reach the primary database, so they store no likes. They serve their old counts for a minute.`;
  report(panel, `${replaced}${regionName(region)} is ${kind}. ${effect}${database} Now send a like.`);
}

async function send() {
  const [action, user, video] = [++lastAction, userSelect.value, videoSelect.value];
  clearPath();
  draw();
  caption(panel, `${user} waits for a reply …`);
  const request = { region: userRegion(), video, user, failover: true };
  const { reply, error } = await call('react', { ...request, reaction: 'LIKE', key: newID() });
  if (reply?.committedAt) call('react', { ...request, region: regionOfNode(reply.calls.at(-1)!.node), reaction: 'NONE', key: newID() }); // so that the next like is a change
  if (action !== lastAction) return;
  if (!reply) return report(panel, `The like was not sent: ${error}.`);
  $$('.slot').forEach((square, slot) => square.classList.toggle('chosen', slot === reply.slot));
  const retry = reply.calls.length > 1 ? ' The first call failed, so the phone sent the same request to another region.' : '';
  const result = reply.committedAt ? `${regionName(regionOfNode(reply.calls.at(-1)!.hops.at(-1)!.node))} committed it to the ${setup.primary && 'primary '}database.`
    : 'No node confirmed it, so its outcome is unknown. Sending it again is safe.';
  report(panel, `${user}'s like of “${video}” belongs to slot ${reply.slot}, whose home is ${regionName(setup.homes[reply.slot])}.${retry} ${result}`);
  await showPath(user, reply);
}

function regionArea({ id, nodes }: Region) {
  const phone = svg('viewBox="0 0 14 22" stroke="currentColor" stroke-width="2"', '<rect x="1" y="1" width="12" height="20" rx="3"/><path d="M5.5 17.5h3"/>');
  const area = h('div.area', h('span.phone', phone, h('span')), h('div.box',
    h('div.nodes', ...nodes.map((node) => h('span.node', node))),
    h('div.dock'),
    h('div.top', h('h3', regionName(id)), h('em')),
    h('p.database', setup.primary && (id === setup.primary ? 'has the primary database' : 'reads counts from a standby')),
    h('div.facts', h('span.num.slots'), h('span.num.age')),
    h('div.faults', ...faults.map((kind) => button('btn.small', () => toggleFault(id, kind))))));
  areas.set(id, area);
  return set(area, { 'role': 'group', 'aria-label': regionName(id) });
}

export async function startRegions(loaded: Setup) {
  setup = loaded;
  serving = setup.homes;
  userSelect.append(...setup.regions.map(({ id, users }) => set(h('optgroup', ...users.map(({ name }) => h('option', name))), { label: regionName(id) })));
  $('#map').append(...setup.regions.map(regionArea), ...setup.homes.map(() => h('i.slot')), svg('class="paths"'));
  $('#send').onclick = userSelect.onchange = videoSelect.onchange = send;
  new ResizeObserver(() => {
    clearPath();
    areas.forEach(drawSlots);
  }).observe($('#map'));
  draw();
  repeat([panel], 400, readRoutes);
  await untilVisible('#map');
  if (lastAction === 0) send();
}
