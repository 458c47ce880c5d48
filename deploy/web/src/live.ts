// Live counts. A browser opens only six HTTP/1.1 connections to a host, so all tabs of a site share one stream.
// The visible tab that holds a Web Lock is the leader: it reads the stream for all tabs, and broadcasts each event.
import { type Api, batches, type Outcome } from './api';
import { backoff, randomId, sleep } from './http';

const pollInterval = 5000;
const stableAfter = 10_000; // a shorter stream counts as a failure, because every stream starts with an event
const restartDelay = 100; // collects the ids of several tabs for one new stream
const settleDelay = 600; // longer than the pause between two turns of a mouse wheel

export type Message =
  | { type: 'new-leader' }
  | { type: 'ids'; tab: string; ids: string[] }
  | { type: 'counts'; outcomes: Outcome[] }
  | { type: 'writing' | 'wrote'; id: string };

export class Live {
  #tab = randomId();
  #name: string;
  #channel?: BroadcastChannel;
  #locks?: LockManager;
  #ids: string[] = [];
  #nextIds: string[] = [];
  #settleTimer?: ReturnType<typeof setTimeout>;
  #candidacy?: AbortController;
  #leader?: Leader;

  constructor(private api: Api, private onMessage: (message: Message) => void) {
    this.#name = `likewise-1 ${api.url}`; // 1 is the version of Message
    if (!globalThis.document) return;
    try {
      this.#channel = new BroadcastChannel(this.#name);
      this.#channel.onmessage = (event) => this.#receive(event.data);
      this.#locks = navigator.locks;
    } catch {
      // A browser that blocks cookies may refuse both features. Each tab then polls for itself.
    }
  }

  /** Like watch, but keeps a running stream until the ids stop changing. A scroll then opens only one new stream. */
  watchWhenSettled(ids: string[]) {
    if (!this.#ids.length) return this.watch(ids);
    if (JSON.stringify(ids) === JSON.stringify(this.#nextIds)) return;

    clearTimeout(this.#settleTimer);
    this.#nextIds = ids;
    this.#settleTimer = setTimeout(() => this.watch(ids), settleDelay);
  }

  /** Replaces the ids that this tab watches. A tab without ids does not lead. */
  watch(ids: string[]) {
    clearTimeout(this.#settleTimer);
    this.#nextIds = ids;

    if (JSON.stringify(ids) === JSON.stringify(this.#ids)) return;
    this.#ids = ids;
    if (!ids.length) {
      this.#candidacy?.abort();
      this.#candidacy = this.#leader = undefined;
    } else if (!this.#candidacy) {
      void this.#elect((this.#candidacy = new AbortController()).signal);
    }
    this.#publish({ type: 'ids', tab: this.#tab, ids });
  }

  sendToOtherTabs(message: Message) {
    try {
      this.#channel?.postMessage(message);
    } catch {
      this.#channel = this.#locks = undefined;
    }
  }

  reconnect() {
    this.#leader?.restart();
  }

  close() {
    this.watch([]);
    this.#channel?.close();
  }

  #publish(message: Message) {
    if (this.#locks) this.sendToOtherTabs(message);
    this.#receive(message);
  }

  #receive(message: Message) {
    if (message.type === 'new-leader') this.#publish({ type: 'ids', tab: this.#tab, ids: this.#ids });
    else if (message.type === 'ids') this.#leader?.setIds(message.tab, message.ids);
    else this.onMessage(message);
  }

  async #elect(signal: AbortSignal) {
    try {
      await this.#locks?.request(this.#name, { signal }, () => this.#lead(signal, 'stream'));
    } catch {
      // The request fails in a sandboxed frame. Without a lock, each tab polls for itself.
    }
    await this.#lead(signal, 'poll');
  }

  async #lead(signal: AbortSignal, mode: 'stream' | 'poll') {
    if (signal.aborted) return;
    const leader = (this.#leader = new Leader(this.api, mode, (outcomes) => this.#publish({ type: 'counts', outcomes })));
    this.#publish({ type: 'new-leader' });
    await new Promise((resolve) => signal.addEventListener('abort', resolve));
    leader.stop();
  }
}

class Leader {
  #idsByTab = new Map<string, string[]>();
  #batches: string[][] = [];
  #newest = new Map<string, Outcome>();
  #running?: AbortController;

  constructor(private api: Api, private mode: 'stream' | 'poll', private publish: (outcomes: Outcome[]) => void) {}

  setIds(tab: string, ids: string[]) {
    if (ids.length) this.#idsByTab.set(tab, ids);
    else this.#idsByTab.delete(tab);
    const before = JSON.stringify(this.#batches);
    this.#batches = batches([...this.#idsByTab.values()].flat());
    if (JSON.stringify(this.#batches) !== before) this.restart();
    else this.publish(ids.flatMap((id) => this.#newest.get(id) ?? [])); // the stream repeats no event for a new tab
  }

  /** Streams the first batch, and polls the other batches. */
  restart() {
    this.stop();
    this.#newest.clear();
    const { signal } = (this.#running = new AbortController());
    this.#batches.forEach((ids, i) => (i === 0 && this.mode === 'stream' ? this.#stream(ids, signal) : this.#poll(ids, signal)));
  }

  stop() {
    this.#running?.abort();
  }

  async #stream(ids: string[], signal: AbortSignal) {
    await sleep(restartDelay);
    for (let failures = 0; !signal.aborted; failures++) {
      let timer: ReturnType<typeof setTimeout> | undefined;
      const error = await this.api.watch(ids, signal, (outcomes) => {
        timer ??= setTimeout(() => (failures = 0), stableAfter);
        this.#deliver(outcomes);
      }).catch((error: unknown) => error);
      clearTimeout(timer);
      if (!this.api.canStream) return this.#poll(ids, signal);
      if (failures && !signal.aborted) await this.#read(ids); // the node or a proxy may refuse only streams
      await sleep(backoff(failures, error));
    }
  }

  async #poll(ids: string[], signal: AbortSignal) {
    for (await sleep(pollInterval); !signal.aborted; await sleep(pollInterval)) await this.#read(ids);
  }

  #read(ids: string[]) {
    return this.api.readCounts(ids).then((outcomes) => this.#deliver(outcomes), (error) => sleep(backoff(0, error)));
  }

  #deliver(outcomes: Outcome[]) {
    for (const outcome of outcomes) this.#newest.set(outcome.videoId, outcome);
    this.publish(outcomes);
  }
}
