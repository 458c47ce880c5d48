// The path of one write in the panel "Region faults": a list of legs, and their animation on the map.
import type { Write } from './api';
import { $, $$, clamp, h, millis, set } from './dom';
import { animate } from './motion';

/** A leg starts when the previous leg ends. `from` and `to` name a node or the user. */
interface Leg { from: string; to: string; end: number; failure?: string; commits?: boolean }

function legsOf(user: string, { calls, committedAt }: Write) {
  return calls.flatMap(({ node, hops, end, failure }): Leg[] => {
    if (!hops.length) return [{ from: user, to: node, end, failure }];
    const forwarded = hops.flatMap((hop): Leg[] => {
      if (hop.failure || hop.node === node) return [{ from: node, to: hop.node, end: hop.end, failure: hop.failure, commits: !hop.failure }];
      return [
        { from: node, to: hop.node, end: clamp(committedAt * 1000, hop.start, hop.end), commits: true },
        { from: hop.node, to: node, end: hop.end },
      ];
    });
    return [{ from: user, to: node, end: hops[0].start }, ...forwarded, { from: node, to: user, end, failure }];
  });
}

const nodeNamed = (name: string) => $$('.node').find((node) => node.textContent === name);

function center(name: string) {
  const [map, box] = [$('#map'), nodeNamed(name) ?? $('.calls .phone svg')].map((node) => node.getBoundingClientRect());
  return [box.x - map.x + box.width / 2, box.y - map.y + box.height / 2];
}

/** Lines between regions run above the boxes, or beside them if the boxes are stacked. */
function curve({ from, to }: Leg) {
  const [[x1, y1], [x2, y2]] = [center(from), center(to)];
  if (Math.abs(y1 - y2) > 120) return `M${x1} ${y1}v-22H${$('#map').clientWidth + 8}V${y2 - 22}H${x2}v22`;
  if (!nodeNamed(from) || !nodeNamed(to)) return `M${x1} ${y1}Q${nodeNamed(to) ? `${x2} ${y1}` : `${x1} ${y2}`} ${x2} ${y2}`;
  const [top, bend] = [y1 - Math.min(62, Math.abs(x2 - x1) / 2), (x2 - x1) * 0.15];
  return `M${x1} ${y1}C${x1 + bend} ${top} ${x2 - bend} ${top} ${x2} ${y2}`;
}

export function clearPath() {
  $('.paths').replaceChildren();
  $$('.node.on').forEach((node) => node.classList.remove('on'));
  $$('.packet').forEach((packet) => packet.remove());
}

/** Lists the measured legs, and replays them about ten times slower. clearPath ends the replay. */
export async function showPath(user: string, write: Write) {
  const [legs, start] = [legsOf(user, write), write.calls[0].start];
  const times = [0, ...legs.map(({ end }) => (end - start) / 1000)];
  const total = times.at(-1)!;
  $('#hops').replaceChildren(...legs.map(({ from, to, failure, commits }, i) => {
    const label = from === to ? `${to} ${commits ? 'commits' : '→ database'}` : `${from} → ${to}${commits ? ', which commits' : ''}`;
    const took = times[i + 1] - times[i];
    const row = h(failure ? 'li.failed' : 'li', h('span', label), h('span.time', h('b')), h('span.num', `${failure ? `${failure}, ` : ''}${millis(took)} ms`));
    return set(row, { '--s': times[i] / total, '--w': took / total });
  }), h('li.sum', h('span', write.committedAt ? 'Stored' : 'Outcome unknown'), h('span'), h('span.num', `${millis(total)} ms`)));

  const packet = $('#map').appendChild(h('i.packet'));
  for (const [i, leg] of legs.entries()) {
    if (!packet.isConnected) return;
    const line = set(document.createElementNS('http://www.w3.org/2000/svg', 'path'), { d: curve(leg), class: leg.failure ? 'failed' : '' });
    $('.paths').append(line);
    nodeNamed(leg.from)?.classList.add('on');
    await animate(clamp((times[i + 1] - times[i]) * 10, 300, 1200), (part) => {
      if (!line.isConnected) return;
      const { x, y } = line.getPointAtLength(line.getTotalLength() * part);
      packet.style.transform = `translate(${x}px, ${y}px)`;
    });
  }
  packet.remove();
}
