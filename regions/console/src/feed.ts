// The feed follows the change log at a bounded cost. A poll reads at most two small pages, however busy the site is.
// If more changes are waiting, the feed skips to the end of the log. The offsets in the changes' ids tell how many it skipped.

import { call, hasCode } from './api';
import { hour, minute, second } from './format';
import type { Change, Reaction } from './messages';

const slots = 256;
const historyPerSlot = 19;
const pageSize = 2 * slots;
const shownChanges = 10;
// A busy site's database has other work, so the feed reads one page in this time.
const busyPause = 5 * second;
// After a longer pause, the feed cannot tell when the skipped changes happened, so it starts again.
const longestPause = 30 * second;

/** periods has the chart's time ranges. The step is the duration of one bar. */
export const periods = {
  Minute: { bars: 60, step: second, unit: 'second' },
  Hour: { bars: 60, step: minute, unit: 'minute' },
  Day: { bars: 48, step: 30 * minute, unit: '30 minutes' },
  Week: { bars: 56, step: 3 * hour, unit: '3 hours' },
};

export type Period = keyof typeof periods;
export type Bar = Record<Reaction, number> & { start: number };

const periodNames = Object.keys(periods) as Period[];

export class Feed {
  /** latest has the newest changes, newest first. */
  latest: Change[] = [];
  /** completeFrom is the time before which the bars may lack changes. */
  completeFrom = 0;
  /** sampled is true if the feed has skipped changes. Their number is exact, but their reactions and times are estimates. */
  sampled = false;
  /** bestPeriod is the shortest period that shows the whole first page. */
  bestPeriod: Period = 'Hour';

  private cursor = '';
  private asOf = 0;
  private polledAt = 0;
  /** arrived is the number of changes that the last poll found, including the skipped changes. */
  private arrived = 0;
  private positions = new Map<number, { offset: number; time: number; first: number; read: number }>();
  private barsByStart: Record<Period, Map<number, Bar>> = { Minute: new Map(), Hour: new Map(), Day: new Map(), Week: new Map() };

  /** start returns a feed with the last changes of each slot. */
  static async start(): Promise<Feed> {
    const feed = new Feed();
    await feed.read({ start: 'LATEST', pageSize: historyPerSlot * slots });
    feed.arrived = 0; // the history does not show whether the site is busy now

    const positions = [...feed.positions.values()];
    const truncated = positions.filter(({ read }) => read === historyPerSlot);
    feed.completeFrom = Math.max(0, ...truncated.map(({ first }) => first));

    // A quiet site's last minute is mostly empty, so only a busy site starts with that period.
    const candidates = truncated.length > 0 ? periodNames : periodNames.slice(1);
    const oldest = Math.min(...positions.map(({ first }) => first));
    feed.bestPeriod = candidates.find((period) => feed.bars(period)[0].start <= oldest) ?? 'Week';

    return feed;
  }

  /** poll reads the new changes. It returns a new feed if this feed cannot continue. */
  async poll(): Promise<Feed> {
    const pause = Date.now() - this.polledAt;
    if (pause > longestPause) {
      return Feed.start();
    }

    const busy = this.arrived > pageSize;
    if (busy && pause < busyPause) {
      return this;
    }
    this.arrived = 0;

    try {
      const skip = busy || await this.read({ cursor: this.cursor, pageSize });
      if (skip) {
        await this.read({ start: 'LATEST', pageSize });
      }
    } catch (error) {
      if (hasCode(error, 'out_of_range', 'failed_precondition', 'invalid_argument')) {
        return Feed.start();
      }
      throw error;
    }
    return this;
  }

  /** bars returns a period's bars, oldest first. */
  bars(period: Period): Bar[] {
    const { bars, step } = periods[period];
    return Array.from({ length: bars }, (_, index) => this.barAt(period, this.asOf - (bars - 1 - index) * step));
  }

  private barAt(period: Period, time: number): Bar {
    const start = time - time % periods[period].step;
    return this.barsByStart[period].get(start) ?? { start, LIKE: 0, DISLIKE: 0, NONE: 0 };
  }

  /** read adds one page, and returns whether more changes are waiting. */
  private async read(request: { start?: 'LATEST'; cursor?: string; pageSize: number }): Promise<boolean> {
    const page = await call('ListChanges', request);
    this.cursor = page.cursor;
    this.asOf = Math.max(this.asOf, Date.parse(page.asOf));
    this.polledAt = Date.now();

    for (const change of page.changes ?? []) {
      this.add(change);
    }

    this.latest.sort((a, b) => Date.parse(b.time) - Date.parse(a.time));
    this.latest = this.latest.slice(0, shownChanges);
    this.dropOldBars();

    return page.more ?? false;
  }

  private add(change: Change) {
    const [slot, offset] = change.id.split('-').map(Number);
    const time = Date.parse(change.time);

    const previous = this.positions.get(slot) ?? { offset: offset - 1, time, first: time, read: 0 };
    if (offset <= previous.offset) {
      return; // an earlier page had this change
    }
    this.positions.set(slot, { offset, time, first: previous.first, read: previous.read + 1 });
    this.latest.unshift(change);

    // The change also stands for the skipped changes of its slot, at even intervals since the slot's previous change.
    const changes = offset - previous.offset;
    const interval = (time - previous.time) / changes;
    for (let index = 0; index < changes; index++) {
      this.count(change.reaction, Math.round(time - index * interval));
    }
    this.arrived += changes;
    this.sampled ||= changes > 1;
  }

  private count(reaction: Reaction, time: number) {
    for (const period of periodNames) {
      const bar = this.barAt(period, time);
      bar[reaction]++;
      this.barsByStart[period].set(bar.start, bar);
    }
  }

  private dropOldBars() {
    for (const period of periodNames) {
      const [first] = this.bars(period);
      const kept = [...this.barsByStart[period]].filter(([start]) => start >= first.start);
      this.barsByStart[period] = new Map(kept);
    }
  }
}
