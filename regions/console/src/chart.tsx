import { Fragment, h } from 'preact';
import { type Bar, type Feed, type Period, periods } from './feed';
import { count, digits, toMinutes, toSeconds } from './format';
import { reactionNames } from './parts';

const reactions = ['LIKE', 'DISLIKE', 'NONE'] as const;

function total(bar: Bar): number {
  return bar.LIKE + bar.DISLIKE + bar.NONE;
}

/** axisTop returns a round number that is at least peak, and whose half is an integer. */
function axisTop(peak: number): number {
  const step = Math.max(2, 10 ** Math.floor(Math.log10(peak)));
  return Math.max(1, Math.ceil(peak / step)) * step;
}

/** Chart shows the changes of a period as stacked bars. */
export function Chart({ feed, period }: { feed: Feed; period: Period }) {
  const bars = feed.bars(period);
  const peak = Math.max(...bars.map(total));
  const top = axisTop(peak);

  const { unit, step } = periods[period];
  const times = period === 'Minute' ? toSeconds : toMinutes;
  const unloaded = (feed.completeFrom - bars[0].start) / (bars.length * step);

  return (
    <>
      <dl class="figures">
        {reactions.map((reaction) => (
          <div class={reaction.toLowerCase()}>
            <dt>{reactionNames[reaction]}s</dt>
            <dd>{digits(bars.reduce((sum, bar) => sum + bar[reaction], 0))}{unloaded > 0 && '+'}</dd>
          </div>
        ))}
      </dl>
      <div class="chart" role="img" aria-label={`The last ${period.toLowerCase()} had up to ${count(peak, 'change')} per ${unit}.`}>
        <div class="bars">
          {peak === 0 && <span>No changes in the last {period.toLowerCase()}</span>}
          {unloaded > 0 && (
            <span class="unloaded" style={{ width: `${100 * unloaded}%` }}>{unloaded > 0.3 && 'Older changes are not loaded'}</span>
          )}
          {bars.map((bar) => (
            <div key={bar.start} title={`${times.format(bar.start)}: ${count(total(bar), 'change')}`}>
              {reactions.filter((reaction) => bar[reaction] > 0).map((reaction) => (
                <i class={reaction.toLowerCase()} style={{ height: `${100 * bar[reaction] / top}%` }} />
              ))}
            </div>
          ))}
        </div>
        <div class="scale"><span>{digits(top)}</span><span>{digits(top / 2)}</span><span>0</span></div>
        <div class="times"><span>{times.format(bars[0].start)}</span><span>Changes per {unit}</span><span>now</span></div>
      </div>
      {feed.sampled && <p class="hint">At busy times, the shares of likes, dislikes and undos are estimates.</p>}
    </>
  );
}
