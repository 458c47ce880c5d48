// The state of one video.
//
// The view shows the counts of all other users plus the user's last click, so it counts the user once.
// The counts of the other users come only from counts for which the included own reaction is known.
import type { Counts, Reaction, Video, View } from '../likewise';
import type { Api, Intent, Outcome, WireCounts } from './api';
import { abortable, backoff, isOffline, isTemporary, randomId, sleep, StatusError, statusOf, untilOnline } from './http';
import { sortable } from './writes';

const maxAttempts = 5;
const maxPending = 20_000; // counted from the last click
const maxRetryAfter = 5000; // if the node asks for a longer wait, the click fails at once
const otherTabTimeout = 30_000; // a closed tab never reports the end of its write

const isInactive = (error: unknown) => [409, 410].includes(statusOf(error));

function mapCounts<A, B>({ likes, dislikes }: Counts<A>, convert: (count: A, kind: Reaction) => B): Counts<B> {
  return { likes: convert(likes, 'like'), ...(dislikes !== undefined && { dislikes: convert(dislikes, 'dislike') }) };
}

export const toNumbers = (counts: Counts<bigint | string>) => mapCounts(counts, Number);

function add(counts: Counts<bigint | string>, reaction: Reaction, amount: bigint): Counts<bigint> {
  return mapCounts(counts, (count, kind) => {
    const sum = BigInt(count) + (reaction === kind ? amount : 0n);
    return sum < 0n ? 0n : sum;
  });
}

const fieldsOf = (view: View) => [view.reaction, view.state, view.exactCounts?.likes, view.exactCounts?.dislikes, view.canDislike, view.error];

/** The calls from a video to its client. */
interface Host {
  /** The video calls beforeWatch when a subscriber arrives and the video has no other subscriber. */
  beforeWatch(): void;
  /** Updates the client's reads and its stream. */
  sync(): void;
  /** Reports a write to the other tabs. */
  announce(type: 'writing' | 'wrote'): void;
}

export class VideoState implements Video {
  view: View = { reaction: 'none', state: 'ready', canDislike: true };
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
  #waiters: ((view: View) => void)[] = [];
  #deadline = new AbortController();
  #deadlineTimer?: ReturnType<typeof setTimeout>;
  #error?: Error;
  #failedOffline = false;
  #deleted = false;
  #disabled = false;

  constructor(readonly id: string, private api: Api, private host: Host) {
    this.#update();
  }

  get #pending() {
    return this.#sending && !this.#lastClick!.dropped;
  }

  get #state(): View['state'] {
    if (this.#pending) return 'pending';
    if (this.#deleted || this.#disabled || this.api.tokens.readOnly || isInactive(this.#error)) return 'disabled';
    return this.#error ? 'error' : 'ready';
  }

  /** The visitor's reaction that a write of the signed-in user replaces. */
  get #replaced(): Reaction {
    const { user, visitor } = this.api.tokens;
    return user && visitor.token ? visitor.reaction(this.id) : 'none';
  }

  get watched() {
    return this.#listeners.size > 0;
  }

  /** Is true during a write, and while a failed click waits for the browser to go online. */
  get hasClickToSend() {
    return this.#sending || (!!this.#error && this.#failedOffline);
  }

  get inUse() {
    return this.watched || this.hasClickToSend;
  }

  get needsRead() {
    return this.watched && this.#stale && !this.#sending && this.#readGeneration !== this.#generation;
  }

  readonly subscribe = (listener: (view: View) => void) => {
    if (!this.watched) {
      this.host.beforeWatch();
      this.invalidate();
    }
    const own = (view: View) => listener(view); // two subscriptions may share one function
    this.#listeners.add(own);
    listener(this.view);
    return () => {
      this.#listeners.delete(own);
      this.host.sync();
    };
  };

  set(reaction: Reaction) {
    const { tokens } = this.api;
    const click: Intent = { reaction, key: randomId(), attempts: 0, user: tokens.user, fresh: !this.#sending && !this.#unconfirmed };
    click.identifying = tokens.identify()
      .then((user) => (click.user = user), () => (click.fresh = false))
      .then(() => (click.identifying = undefined));
    this.#lastClick = click;
    return this.#start();
  }

  async retry() {
    if (!this.#error && !this.#sending) return this.view;
    return this.#sending || this.#unconfirmed ? this.#start() : this.set(this.#lastClick!.reaction);
  }

  /** Sends a click again that failed while the browser was offline. The click keeps its user. */
  resume() {
    if (this.#error && this.#failedOffline) void this.#start();
  }

  /** Sends the last click before the page closes. An earlier write in flight was sent first, and usually commits first. */
  flush() {
    if (this.#sending) this.api.writeAtOnce(this.id, this.#lastClick!);
  }

  refresh() {
    if (isInactive(this.#error)) this.#error = undefined; // the video may be active again
    this.invalidate();
  }

  /** Drops the previous user's reaction and clicks. The shown counts stay. */
  changeUser() {
    for (const click of [this.#unconfirmed, this.#lastClick]) {
      if (click && !click.identifying) click.dropped ||= click.user !== this.api.tokens.user;
    }
    this.#others &&= add(this.#others, this.#confirmed, 1n);
    this.#confirmed = 'none';
    if (!this.#sending) {
      if (this.#others) this.#live = { ...this.#others, asOf: this.#live?.asOf ?? '' };
      this.#others = this.#unconfirmed = this.#error = undefined;
    }
    this.invalidate();
    this.#update();
  }

  /** Copies the video's state from another client of the same user, so that a button keeps its view until the next read. */
  inherit(previous: VideoState) {
    if (this.inUse) return;

    this.#confirmed = previous.#confirmed;
    this.#others = previous.#others;
    this.#live = previous.#live;
    this.#lastClick = previous.#lastClick;
    this.#unconfirmed = previous.#unconfirmed;
    this.#error = previous.#error;
    this.#deleted = previous.#deleted;
    this.#disabled = previous.#disabled;
    this.api.canDislike = previous.api.canDislike;

    this.invalidate();
    this.#update();
  }

  invalidate() {
    this.#stale = true;
    this.#generation++;
    this.host.sync();
  }

  /** Returns the function that takes the read's outcome. That function returns false if the read must be repeated. */
  beginRead(): (outcome?: Outcome) => boolean {
    const generation = (this.#readGeneration = this.#generation);
    let failures = 0;
    return (outcome) => {
      if (generation !== this.#generation || !this.watched) return true;
      if (outcome?.counts) {
        this.#confirmed = (outcome.ownReaction?.reaction.toLowerCase() ?? 'none') as Reaction;
        this.#stale = !!outcome.countsMayLackOwnReaction;
        if (this.#stale) this.#disabled = !!outcome.counts.disabled;
        else this.#adopt(outcome.counts, outcome.counts.asOf);
        this.#live ??= outcome.counts;
        this.#deleted = false;
        if (this.#confirmed !== 'none' && this.api.tokens.visitor.isUndoDue(this.id)) void this.#finishUndo();
      } else {
        this.#deleted ||= outcome?.error?.code === 'not_found';
      }
      if (this.#stale) {
        // The primary is down, or counting is far behind. Show live counts until a read tells the user's share.
        failures++;
        if (failures >= maxAttempts && sortable(this.#live?.asOf) > this.#includedAfter) this.#others = undefined;
      }
      this.#update();
      return !this.#stale || this.#deleted;
    };
  }

  receiveLive({ counts, error }: Outcome) {
    if (error?.code === 'not_found') this.#deleted = true;
    if (counts && this.#deleted) this.invalidate();
    if (counts && sortable(counts.asOf) >= sortable(this.#live?.asOf)) this.#live = counts;
    if (counts && counts === this.#live && sortable(counts.asOf) >= this.#includedAfter) this.#disabled = !!counts.disabled;
    this.#update();
  }

  receiveOtherTab(type: 'writing' | 'wrote') {
    clearTimeout(this.#otherTabWrite);
    this.#otherTabWrite = type === 'writing' ? setTimeout(() => this.receiveOtherTab('wrote'), otherTabTimeout) : undefined;
    if (type === 'wrote') this.invalidate();
  }

  /** Sends the last click, and gives that click the full time. Resolves when no write is pending. */
  #start(): Promise<View> {
    const result = new Promise<View>((resolve) => this.#waiters.push(resolve));
    if (!this.#sending) this.#deadline = new AbortController();
    clearTimeout(this.#deadlineTimer);
    this.#deadlineTimer = setTimeout(() => this.#deadline.abort(), maxPending);
    if (this.#sending) this.#update();
    else void this.#send();
    return result;
  }

  // An unconfirmed write is repeated before a newer click is sent. Otherwise a delayed
  // copy of the older write could arrive last and overwrite the newer click.
  async #send() {
    this.#sending = true;
    this.#error = undefined;
    this.#generation++;
    let intent: Intent;
    let error: Error | undefined;
    do {
      intent = this.#unconfirmed ??= this.#lastClick!;
      this.#update();
      error = await this.#write(intent, this.#deadline.signal).then(() => undefined, (reason: Error) => reason);
      if (error) this.#stale = true;
      if (error && intent.attempts && !intent.dropped && (isTemporary(error) || statusOf(error) === 401)) break;
      this.#unconfirmed = undefined;
    } while (intent !== this.#lastClick);
    this.#finish(error);
  }

  // Only the caller of `set` gets the error of a dropped click. The next user must not see that error.
  #finish(error?: Error) {
    const waiters = this.#waiters.splice(0);
    clearTimeout(this.#deadlineTimer);
    this.#sending = false;
    this.#error = this.#lastClick!.dropped ? undefined : error;
    this.#failedOffline = !statusOf(error) && isOffline();
    this.host.announce('wrote');
    this.host.sync();
    const view = this.#update();
    for (const resolve of waiters) resolve(view.error === error ? view : { ...view, state: 'error', error });
  }

  async #write(intent: Intent, signal: AbortSignal) {
    if (intent.identifying) await abortable(intent.identifying, signal);
    if (intent.user === undefined) throw new StatusError(403, "cannot get the user's token from the site");
    for (let failures = 0; ; ) {
      try {
        return await this.#attempt(intent, signal);
      } catch (error) {
        const { retryAfter = 0 } = error as Partial<StatusError>;
        if (retryAfter > maxRetryAfter || intent.dropped || signal.aborted) throw error;
        else if (!statusOf(error) && isOffline()) await abortable(untilOnline(), signal);
        else if (isTemporary(error) && ++failures < maxAttempts) await abortable(sleep(backoff(failures, error)), signal);
        else throw error;
      }
    }
  }

  async #attempt(intent: Intent, signal: AbortSignal) {
    const { tokens } = this.api;
    this.host.announce('writing');
    if (!intent.fresh) await abortable(tokens.read(), signal);
    intent.fresh = false;
    const { counts, committedAt } = await this.api.write(this.id, intent, signal);
    if (!intent.user) tokens.visitor.setReaction(this.id, intent.reaction);
    if (intent.dropped) return; // the reply describes the previous user
    this.#confirmed = intent.reaction;
    // The counts in the reply to a repeat may include a later reaction from another device.
    if (counts && committedAt && intent.attempts === 1) this.#adopt(counts, committedAt);
    else this.#stale = true;
    if (this.#replaced !== 'none') await this.#undoVisitor(signal);
  }

  /** Removes the visitor's reaction from the node and from the counts. After a failure, the next read tries again. */
  async #undoVisitor(signal: AbortSignal) {
    try {
      const { previousReaction = 'none', committedAt } = await this.api.undoVisitor(this.id, signal);
      this.api.tokens.visitor.setReaction(this.id, 'none');
      this.#others &&= add(this.#others, previousReaction.toLowerCase() as Reaction, -1n);
      this.#requireAsOf(committedAt);
    } catch {
      this.#stale = true;
    }
  }

  /** Repeats an undo that failed, or that a closed page could not send. */
  async #finishUndo() {
    if (this.#replaced === 'none') return;
    const error = await this.api.undoVisitor(this.id).then(() => undefined, (reason: Error) => reason);
    if (error && isTemporary(error)) return;
    this.api.tokens.visitor.setReaction(this.id, 'none');
    this.invalidate();
  }

  /** Takes counts that include the confirmed reaction. */
  #adopt(counts: WireCounts, includedAfter: string) {
    this.#others = add(counts, this.#confirmed, -1n);
    this.#disabled = !!counts.disabled;
    this.#requireAsOf(includedAfter, counts.asOf);
  }

  /** Makes the view ignore live counts that are not newer than the given times. */
  #requireAsOf(...times: (string | undefined)[]) {
    this.#includedAfter = [this.#includedAfter, ...times.map((time) => sortable(time))].sort().at(-1)!;
  }

  #computeView(): View {
    const reaction = this.#pending ? this.#lastClick!.reaction : this.#confirmed;
    const others = this.#others && this.#pending ? add(this.#others, this.#replaced, -1n) : this.#others;
    // While the user's share of the live counts is unknown, they are shown unchanged.
    const total = others ? add(others, reaction, 1n) : this.#live && add(this.#live, reaction, 0n);
    const exactCounts = this.#deleted ? undefined : total;
    const counts = exactCounts && toNumbers(exactCounts);
    return { reaction, state: this.#state, counts, exactCounts, canDislike: this.api.canDislike, error: this.#error };
  }

  /** Returns the view, and calls the listeners if the view has changed. */
  #update(): View {
    const settled = !this.#stale && !this.#unconfirmed && !this.#otherTabWrite;
    if (settled && this.#live && sortable(this.#live.asOf) > this.#includedAfter) this.#others = add(this.#live, this.#confirmed, -1n);
    const view = this.#computeView();
    const before = fieldsOf(this.view);
    if (fieldsOf(view).every((field, i) => field === before[i])) return this.view;
    this.view = view;
    for (const listener of this.#listeners) {
      try {
        listener(this.view);
      } catch (error) {
        console.error(error); // a faulty listener must not stop a write
      }
    }
    return view;
  }
}
