import { Fragment, h } from 'preact';
import { call, readStatus } from './api';
import { count, digits, second, sentence } from './format';
import { useLoad } from './load';
import type { NodeReport, Report } from './messages';
import { Age, Await, Badge, Card, Empty, Heading, Id, IdLink, Paged } from './parts';
import { describe } from './video';

export function System() {
  const status = useLoad(readStatus, { every: 10 * second });
  const healthy = status.data && !status.error && !status.data.problems?.length;

  return (
    <>
      <Heading name="System">{healthy && <Badge tone="good">No problems</Badge>}</Heading>
      <Problems report={status.data} />
      <div class="columns aside">
        <Card title="Nodes" tools={status.data && <span class="hint">As {status.data.reporter} sees them</span>}>
          <Await loaded={status}>{(report) => <Nodes {...report} />}</Await>
        </Card>
        <div class="stack">
          <Card title="Database"><Await loaded={status}>{(report) => <Database {...report} />}</Await></Card>
          <Repairs />
        </div>
      </div>
    </>
  );
}

export function Problems({ report }: { report?: Report }) {
  if (!report?.problems?.length) {
    return null;
  }

  return (
    <div class="problems">
      <Card title="Problems">
        {report.problems.map(({ what, advice }) => <p><b>{sentence(what)}</b> {sentence(advice)}</p>)}
      </Card>
    </div>
  );
}

function Nodes({ regions, notes }: Report) {
  return (
    <>
      <table>
        <thead>
          <tr><th>Node</th><th>State</th><th class="wide">Version</th><th class="number">Slots</th><th class="number">Follower lag</th></tr>
        </thead>
        {regions?.map(({ name, nodes }) => (
          <tbody>
            <tr class="group"><th colSpan={5} scope="rowgroup">Region {name} <span>{count(nodes?.length, 'node')}</span></th></tr>
            {nodes?.map((node) => (
              <tr>
                <td class="fill half">{node.name}</td>
                <td><Badge tone={node.state === 'ready' ? 'good' : 'warn'}>{node.state}</Badge></td>
                <td class="fill half wide soft"><span class="id" title={node.version}>{node.version}</span></td>
                <td class="number">{node.slots}</td>
                <td class="number">{followerLag(node)}</td>
              </tr>
            ))}
          </tbody>
        ))}
      </table>
      {notes?.map((note) => <p class="hint">{sentence(note)}</p>)}
    </>
  );
}

function followerLag({ health }: NodeReport): string {
  if (!health) return 'unknown';
  if (!health.follower) return 'no follower';
  if (health.follower_lag_seconds === undefined) return health.follower;

  const lag = `${health.follower_lag_seconds.toFixed(1)} s`;
  return health.follower === 'up' ? lag : `${health.follower}, ${lag}`;
}

function Database({ database }: Report) {
  if (database.error) {
    return <p class="failure">{sentence(database.error)}</p>;
  }

  const counting = database.async_slots ? `asynchronous in ${count(database.async_slots, 'slot')}` : 'synchronous';

  return (
    <>
      <dl class="facts">
        <div><dt>Kind</dt><dd>{database.kind}</dd></div>
        <div><dt>Schema version</dt><dd>{database.schema_version}</dd></div>
        <div><dt>Counting</dt><dd>{counting}</dd></div>
        <div><dt>Counting lag</dt><dd>{database.projection_lag_seconds.toFixed(1)} s</dd></div>
        <div><dt>Pending erasures</dt><dd>{digits(database.pending_erasures)}</dd></div>
      </dl>
      {database.warnings?.map((warning) => <p class="hint">{sentence(warning)}</p>)}
    </>
  );
}

function Repairs() {
  return (
    <Card title="Repairs">
      <Paged read={(page) => call('ListRepairs', page)}>
        {({ repairs }) => !repairs?.length ? <Empty title="No repairs">A node that corrects a wrong count records it here.</Empty> : (
          <ul class="items">
            {repairs.map(({ videoId, drift, actor, time }) => (
              <li>
                <div>
                  <IdLink view="video" id={videoId} />
                  <p class="hint">A counter shard held {describe(drift.stored)}, instead of {describe(drift.recount)}.</p>
                  <p class="hint">Repaired by <Id id={actor} /> <Age time={time} /></p>
                </div>
              </li>
            ))}
          </ul>
        )}
      </Paged>
    </Card>
  );
}
