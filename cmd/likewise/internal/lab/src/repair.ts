// The panel "Repair": a count that is changed by hand, recounted and corrected.
import { call, type RepairRecord, type Repair } from './api';
import { $, $$, caption, count, h, report, signed, text } from './dom';
import { animate, repeat, sleep } from './motion';

const panel = '#repair';
let state: Repair | undefined;
let lastEdit = 0;
let queue: Promise<unknown> = Promise.resolve();

/** Runs a task after the earlier tasks, so that no old reply replaces a newer one. */
const enqueue = (task: () => unknown) => (queue = queue.then(task).catch((error: Error) => report(panel, `The request failed: ${error.message}.`)));

/** A repair writes one record for each wrong counter row. These records have the same time. */
function repairsOf(records: RepairRecord[]) {
  return [...new Set(records.map(({ time }) => time))].slice(0, 3).map((time) => {
    const group = records.filter((record) => record.time === time);
    return { ...group[0], correction: group.reduce((sum, { stored, recount }) => sum + recount.likes - stored.likes, 0) };
  });
}

function draw({ stored, rows, records }: Repair) {
  text($('#stored'), count(stored));
  text($('#counted'), count(rows.likes));
  $('#balance').classList.toggle('differs', stored !== rows.likes);
  $('#rows').replaceChildren(...Array.from({ length: rows.likes + rows.dislikes }, (_, i) => h(i < rows.likes ? 'i.likes' : 'i')));
  $('#repairs').replaceChildren(...repairsOf(records ?? []).map(({ time, correction, actor, cause }) =>
    h('tr', h('td', new Date(time).toLocaleTimeString()), h('td.r', signed(correction)), h('td', actor), h('td.wide', cause))));
  if (!records) $('#repairs').append(h('tr', h('td', 'No repairs yet')));
}

/** Runs an action, and reports a repair by the Lab or by a node. Returns whether the count was repaired. */
async function runAction(action: string) {
  const { reply, error } = await call('repair', { action });
  if (!reply) throw new Error(error);
  const [newest] = repairsOf(reply.records ?? []);
  const repaired = state && newest && newest.time !== state.records?.[0].time;
  if (JSON.stringify(reply) !== JSON.stringify(state)) draw(reply);
  state = reply;
  if (repaired) report(panel, `The recount found ${count(reply.rows.likes)} likes, so ${newest.actor} corrected the count by ${signed(newest.correction)} and recorded that.`);
  return repaired;
}

async function check() {
  caption(panel, 'The check counts the stored reactions again …');
  const dots = $$('#rows i');
  await animate(1200, (part) => dots.forEach((dot, i) => dot.classList.toggle('read', part < 1 && Math.abs(i / dots.length - part) < 0.05)));
  if (!(await runAction('check'))) report(panel, 'The stored count was right. Nothing was changed.');
}

async function corruptCount(action: string, sentence: string) {
  const thisEdit = ++lastEdit;
  await enqueue(async () => {
    await runAction(action);
    report(panel, sentence);
  });
  await sleep(3000);
  enqueue(() => thisEdit === lastEdit && state?.stored !== state?.rows.likes && check());
}

export function startRepair() {
  for (const action of ['add', 'subtract']) {
    $(`#${action}`).onclick = () => corruptCount(action, 'An UPDATE changed the stored count, but no reaction. The next check compares the two.');
  }
  $('#rebuild').onclick = () => corruptCount('delete', 'A DELETE removed the stored count. The reactions are still there, so the next check rebuilds it.');
  $('#check').onclick = () => enqueue(check);
  caption(panel, 'Each dot is one user’s row. The stored count must equal the number of likes among them. Change it with + or −.');
  const read = () => enqueue(() => runAction('read'));
  read();
  repeat([panel], 1000, read);
}
