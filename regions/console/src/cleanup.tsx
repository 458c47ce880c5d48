import { Fragment, h, type Ref } from 'preact';
import { useRef, useState } from 'preact/hooks';
import { steps } from './api';
import { askToClear, Clears } from './clears';
import { count, day, digits, hour, int, minute, timeRange } from './format';
import { useLoad } from './load';
import type { Activity, Network } from './messages';
import { Await, Card, Choice, Empty, Heading, Id, Meter, submit, verbatim } from './parts';

const periods = { Hour: hour, Day: day, Week: 7 * day, Month: 30 * day };
const networksPerClick = 5;
const shownBursts = 3;
// A full meter stands for at least this many reactions, so that a few real likes do not look like an attack.
const smallestScale = 100;

type Adjust = (userPrefix: string, burst: Activity) => void;

export function Cleanup() {
  const form = useRef<HTMLFormElement>(null);

  function adjust(userPrefix: string, burst: Activity) {
    const fields = form.current!;
    fields.userPrefix.value = userPrefix;
    fields.from.value = localTime(burst.startTime);
    fields.until.value = localTime(burst.endTime);
    fields.from.focus();
  }

  return (
    <>
      <Heading name="Clean up" />
      <div class="columns aside">
        <div class="stack">
          <Networks adjust={adjust} />
          <Clears />
        </div>
        <div class="stack">
          <Card title="Invented ids">
            <p class="hint">Clear the reactions to all videos that do not match your site’s pattern in <code>--video-ids</code>.</p>
            <button class="btn" onClick={() => askToClear({ unmatchedVideos: true })}>Preview</button>
          </Card>
          <PrefixForm form={form} />
        </div>
      </div>
    </>
  );
}

/** localTime converts a time to the value of a datetime-local field. */
function localTime(time: string): string {
  const shifted = Date.parse(time) - new Date(time).getTimezoneOffset() * minute;
  return new Date(shifted).toISOString().slice(0, 'YYYY-MM-DDThh:mm:ss'.length);
}

async function mostActiveNetworks(period: number, signal: AbortSignal): Promise<Network[]> {
  const startTime = new Date(Date.now() - period).toISOString();

  const networks: Network[] = [];
  for await (const step of steps('ListNetworks', { startTime }, signal)) {
    networks.push(...step.networks ?? []);
  }

  networks.sort((a, b) => int(b.total.reactions) - int(a.total.reactions));
  return networks;
}

function Networks({ adjust }: { adjust: Adjust }) {
  const [period, setPeriod] = useState<keyof typeof periods>('Day');
  const [shown, setShown] = useState(networksPerClick);
  const loaded = useLoad((signal) => mostActiveNetworks(periods[period], signal), { key: period });

  const most = Math.max(smallestScale, int(loaded.data?.[0]?.total.reactions));

  return (
    <Card
      title="Networks"
      hint="An attack shows as a large burst of reactions from one network. Clear the burst, and the network’s other reactions stay."
      tools={<Choice label="Period" options={periods} value={period} choose={setPeriod} />}
    >
      <Await loaded={loaded}>
        {(networks) => networks.length === 0 ? (
          <Empty title={`No visitor reacted in the last ${period.toLowerCase()}`}>Only visitors without a login have a network.</Empty>
        ) : (
          <table>
            <thead>
              <tr>
                <th>Burst</th>
                <th class="number">Reactions</th>
                <th class="number wide">Visitors</th>
                <th><span class="hidden">Actions</span></th>
              </tr>
            </thead>
            {networks.slice(0, shown).map((network) => <Bursts network={network} most={most} adjust={adjust} />)}
          </table>
        )}
      </Await>
      {loaded.data && loaded.data.length > shown && (
        <footer>
          The {shown} most active networks
          <button class="btn small" onClick={() => setShown(shown + networksPerClick)}>Show more</button>
        </footer>
      )}
    </Card>
  );
}

/** Bursts offers a clear for each burst, but not for the whole period: real visitors may share the attacker's network. */
function Bursts({ network, most, adjust }: { network: Network; most: number; adjust: Adjust }) {
  const { userPrefix, total, bursts } = network;

  return (
    <tbody>
      <tr class="group">
        <th colSpan={4} scope="rowgroup"><Id id={userPrefix} /> <span>{count(total.reactions, 'reaction')}</span></th>
      </tr>
      {bursts.slice(0, shownBursts).map((burst) => (
        <tr key={userPrefix + burst.startTime}>
          <td class="fill">{timeRange(burst.startTime, burst.endTime)}</td>
          <td class="number"><Meter share={int(burst.reactions) / most} /><b class="amount">{digits(burst.reactions)}</b></td>
          <td class="number wide soft">{digits(burst.visitors)}</td>
          <td>
            <button class="btn small plain wide" onClick={() => adjust(userPrefix, burst)}>Adjust</button>
            <button class="btn small" onClick={() => askToClear({ userPrefix, startTime: burst.startTime, endTime: burst.endTime })}>
              Preview
            </button>
          </td>
        </tr>
      ))}
    </tbody>
  );
}

function PrefixForm({ form }: { form: Ref<HTMLFormElement> }) {
  function ask({ userPrefix, from, until }: Record<string, string>) {
    const [startTime, endTime] = [from, until].map((time) => new Date(time).toISOString());
    askToClear({ userPrefix, startTime, endTime });
  }

  const { timeZone } = Intl.DateTimeFormat().resolvedOptions();

  return (
    <Card title="Users by prefix" hint={`Clear a time range for all users whose ids start alike. Times are in ${timeZone}.`}>
      <form ref={form} onSubmit={submit(ask)}>
        <label class="field">User prefix <input name="userPrefix" required {...verbatim} /></label>
        <label class="field">From <input name="from" type="datetime-local" step={1} required /></label>
        <label class="field">Until <input name="until" type="datetime-local" step={1} required /></label>
        <button class="btn">Preview</button>
      </form>
    </Card>
  );
}
