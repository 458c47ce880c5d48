// The state of one video.
//
// The view shows the counts of all other users plus the user's last click, so it counts the user once.
// The counts of the other users come only from counts for which the included own reaction is known.
import type { Counts, Reaction, Video, View } from '../likewise';
import type { Api, Intent, Outcome, WireCounts } from './api';
import { backoff, isOffline, isTemporary, randomId, sleep, StatusError, statusOf, untilOnline } from './http';

const maxAttempts = 5;
const otherTabTimeout = 30_000; // a closed tab never reports the end of its write

/** Pads an RFC 3339 time in UTC, so that strings compare like times. Date would drop the microseconds. */
const sortable = (time = '') => time.slice(0, 19) + time.slice(20, -1).padEnd(9, '0');

const isInactive = (error: unknown) => [409, 410].includes(statusOf(error));

function add(counts: Counts<bigint | string>, reaction: Reaction, amount: bigint): Counts<bigint> {
  const sum = (count: bigint | string, kind: Reaction) => {
    const result = BigInt(count) + (reaction === kind ? amount : 0n);
    return result < 0n ? 0n : result;
  };
  return { likes: sum(counts.likes, 'like'), dislikes: sum(counts.dislikes, 'dislike') };
}

export class VideoState implements Video {
  #listeners = new Set<(view: View) => void>();
  #confirmed: Reaction = 'none';
  #others?: Counts<bigint>;
  #live?: WireCounts; // the newest counts from the stream or from polling
  #includedAfter = ''; // counts with a later as-of include #confirmed
  #stale = true; // the user's reaction must be read before live counts can be used
  #generation = 0; // grows whenever a read in flight becomes outdated
  #readGeneration = -1;
  #otherTabWrite?: ReturnType<typeof setTimeout>;
  #lastClick?: Intent;
  #unconfirmed?: Intent; // was sent, and may still take effect
  #sending = false;
  #error?: Error;
  #deleted = false;

  /** `sync` asks the client to update its reads and its stream. `announce` reports a write to the other tabs. */
  constructor(readonly id: string, private api: Api, private sync: () => void, private announce: (type: 'writing' | 'wrote') => void) {}

  get view(): View {
    const reaction = this.#sending ? this.#lastClick!.reaction : this.#confirmed;
    // While the user's share of the live counts is unknown, they are shown unchanged.
    const total = this.#others ? add(this.#others, reaction, 1n) : this.#live && add(this.#live, reaction, 0n);
    const exactCounts = this.#deleted ? undefined : total;
    const counts = exactCounts && { likes: Number(exactCounts.likes), dislikes: Number(exactCounts.dislikes) };
    return { reaction, state: this.#state, counts, exactCounts, error: this.#error };
  }

  get #state(): View['state'] {
    if (this.#sending) return 'pending';
    if (this.#deleted || this.api.tokens.readOnly || isInactive(this.#error)) return 'disabled';
    return this.#error ? 'error' : 'ready';
  }

  get watched() {
    return this.#listeners.size > 0;
  }

  get needsRead() {
    return this.watched && this.#stale && !this.#sending && this.#readGeneration !== this.#generation;
  }

  subscribe(listener: (view: View) => void) {
    if (!this.watched) this.invalidate();
    this.#listeners.add(listener);
    listener(this.view);
    return () => {
      this.#listeners.delete(listener);
      this.sync();
    };
  }

  set(reaction: Reaction) {
    this.#lastClick = { reaction, key: randomId(), user: this.api.tokens.user, attempts: 0 };
    if (this.#sending) this.#update();
    else void this.#send();
  }

  retry() {
    if (!this.#error || this.#sending) return;
    if (this.#unconfirmed) void this.#send();
    else this.set(this.#lastClick!.reaction);
  }

  refresh() {
    if (isInactive(this.#error)) this.#error = undefined; // the video may be active again
    this.invalidate();
  }

  /** Drops the previous user's reaction and failed click. Api.write checks the user of a pending click. */
  changeUser() {
    this.#confirmed = 'none';
    if (!this.#sending) this.#others = this.#unconfirmed = this.#error = undefined;
    this.invalidate();
    this.#update();
  }

  invalidate() {
    this.#stale = true;
    this.#generation++;
    this.sync();
  }

  /** Returns the function that takes the read's outcome. That function returns false if the read must be repeated. */
  beginRead(): (outcome?: Outcome) => boolean {
    const generation = (this.#readGeneration = this.#generation);
    let failures = 0;
    return (outcome) => {
      if (generation !== this.#generation || !this.watched) return true;
      if (outcome?.counts) {
        this.#confirmed = (outcome.ownReaction?.reaction.toLowerCase() ?? 'none') as Reaction;
        this.#adopt(outcome.counts, outcome.counts.asOf);
        this.#live ??= outcome.counts;
        this.#stale = this.#deleted = false;
      } else {
        this.#deleted ||= outcome?.error?.code === 'not_found';
        // Reactions need the primary, but counts do not. Show live counts until a read succeeds.
        if (++failures >= maxAttempts && sortable(this.#live?.asOf) > this.#includedAfter) this.#others = undefined;
      }
      this.#update();
      return !this.#stale || this.#deleted;
    };
  }

  receiveLive({ counts, error }: Outcome) {
    if (error?.code === 'not_found') this.#deleted = true;
    if (counts && this.#deleted) this.invalidate();
    if (counts && sortable(counts.asOf) >= sortable(this.#live?.asOf)) this.#live = counts;
    this.#update();
  }

  receiveOtherTab(type: 'writing' | 'wrote') {
    clearTimeout(this.#otherTabWrite);
    this.#otherTabWrite = type === 'writing' ? setTimeout(() => this.receiveOtherTab('wrote'), otherTabTimeout) : undefined;
    if (type === 'wrote') this.invalidate();
  }

  // An unconfirmed write is repeated before a newer click is sent. Otherwise a delayed
  // copy of the older write could arrive last and overwrite the newer click.
  async #send() {
    this.#sending = true;
    this.#generation++;
    let intent: Intent;
    do {
      intent = this.#unconfirmed ??= this.#lastClick!;
      this.#error = undefined;
      this.#update();
      try {
        await this.#write(intent);
      } catch (error) {
        this.#error = error as Error;
        this.#stale = true;
        if (intent.attempts && (isTemporary(error) || statusOf(error) === 401)) break;
      }
      this.#unconfirmed = undefined;
    } while (intent !== this.#lastClick);
    this.#sending = false;
    this.announce('wrote');
    this.sync();
    this.#update();
  }

  async #write(intent: Intent) {
    for (let failures = 0; ; ) {
      this.announce('writing');
      try {
        const { counts, committedAt } = await this.api.write(this.id, intent);
        this.#confirmed = intent.reaction;
        // The counts in the reply to a repeat may include a later reaction from another device.
        if (counts && committedAt && intent.attempts === 1) this.#adopt(counts, committedAt);
        else this.#stale = true;
        return;
      } catch (error) {
        const limit = error instanceof StatusError && error.limit;
        if (limit === 'videos') throw error; // the wait would be too long for a pending click
        if (limit === 'keys' && intent.attempts === 1) intent.key = ''; // no earlier attempt can still commit
        else if (!statusOf(error) && isOffline()) await untilOnline();
        else if (isTemporary(error) && ++failures < maxAttempts) await sleep(backoff(failures, error));
        else throw error;
      }
    }
  }

  /** Takes counts that include the confirmed reaction. */
  #adopt(counts: WireCounts, includedAfter: string) {
    this.#others = add(counts, this.#confirmed, -1n);
    this.#includedAfter = [this.#includedAfter, sortable(includedAfter), sortable(counts.asOf)].sort()[2];
  }

  #update() {
    const settled = !this.#stale && !this.#unconfirmed && !this.#otherTabWrite;
    if (settled && this.#live && sortable(this.#live.asOf) > this.#includedAfter) this.#others = add(this.#live, this.#confirmed, -1n);
    for (const listener of this.#listeners) {
      try {
        listener(this.view);
      } catch (error) {
        console.error(error); // a faulty listener must not stop a write
      }
    }
  }
}
