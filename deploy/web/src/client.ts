import type * as types from '../likewise';
import { Api, batches, checkId } from './api';
import { backoff, isTemporary, sleep } from './http';
import { Live, type Message } from './live';
import { Tokens } from './tokens';
import { toNumbers, VideoState } from './video';

export class Client implements types.Client {
  #videos = new Map<string, VideoState>();
  #api: Api;
  #live: Live;
  #listening = new AbortController();
  #syncTimer?: ReturnType<typeof setTimeout>;

  constructor(options: types.Options) {
    const url = options.url.replace(/\/+$/, '');
    this.#api = new Api(url, new Tokens({ ...options, url }, () => this.#changeUser()));
    this.#live = new Live(this.#api, (message) => this.#receive(message));
    if (!globalThis.document) return;

    const { signal } = this.#listening;
    // While the user was away, the user may have logged in, or reacted on another device.
    addEventListener('focus', () => this.refresh(), { signal });
    // A browser may freeze a hidden tab, so a hidden tab must not lead the stream.
    document.addEventListener('visibilitychange', () => (document.hidden ? this.#live.watch([]) : this.refresh()), { signal });
    addEventListener('pageshow', (event) => event.persisted && this.refresh(), { signal });
    addEventListener('pagehide', () => this.#videos.forEach((video) => video.flush()), { signal });
    addEventListener('online', () => {
      this.#live.reconnect();
      this.refresh();
      for (const video of this.#videos.values()) video.resume();
    }, { signal });
  }

  video(id: string): VideoState {
    checkId(id);
    if (!this.#videos.has(id)) {
      this.#videos.set(id, new VideoState(id, this.#api, {
        beforeWatch: () => this.#beforeWatch(),
        sync: () => this.#syncSoon(),
        announce: (type) => this.#live.sendToOtherTabs({ type, id }),
      }));
    }
    return this.#videos.get(id)!;
  }

  async counts(ids: string[]) {
    ids.forEach(checkId);
    const result = new Map<string, types.Counts<number>>();
    const replies = await Promise.all(batches(ids).map((batch) => this.#api.readCountsOnce(batch)));
    for (const { videoId, counts, error } of replies.flat()) {
      if (counts) result.set(videoId, toNumbers(counts));
      else if (error?.code !== 'not_found') throw new Error(`cannot read the counts of ${JSON.stringify(videoId)}: ${error?.code}`);
    }
    return result;
  }

  refresh() {
    this.#api.tokens.refresh();
    for (const video of this.#videos.values()) video.refresh();
  }

  prepare() {
    this.#api.tokens.prepare().catch(() => {}); // the click tries again, and reports the error
  }

  get inUse() {
    return [...this.#videos.values()].some((video) => video.inUse);
  }

  /** Removes the client's listeners, so that the browser can free the client. */
  close() {
    this.#listening.abort();
    this.#live.close();
  }

  get #watched() {
    return [...this.#videos.values()].filter((video) => video.watched);
  }

  // While the page had no buttons, another user may have logged in.
  #beforeWatch() {
    if (!this.#watched.length) this.#api.tokens.expire();
  }

  #changeUser() {
    for (const video of this.#videos.values()) video.changeUser();
    this.#live.reconnect(); // a stream of private counts uses the previous user's token
  }

  #receive(message: Message) {
    if (message.type === 'counts') {
      for (const outcome of message.outcomes) this.#videos.get(outcome.videoId)?.receiveLive(outcome);
    } else if ('id' in message) {
      if (!this.#api.tokens.current) this.#api.tokens.expire(); // the other tab has a token
      this.#api.writes.noteOtherTab();
      this.#videos.get(message.id)?.receiveOtherTab(message.type);
    }
  }

  // The timer collects all videos of a list for one read.
  #syncSoon() {
    this.#syncTimer ??= setTimeout(() => {
      this.#syncTimer = undefined;
      if (globalThis.document?.hidden) return;
      const watched = this.#watched;
      this.#live.watchWhenSettled(watched.map((video) => video.id));
      for (const ids of batches(watched.filter((video) => video.needsRead).map((video) => video.id))) void this.#read(ids);
    });
  }

  async #read(ids: string[]) {
    let reads = ids.map((id) => ({ id, finish: this.#videos.get(id)!.beginRead() }));
    for (let failures = 1; reads.length; failures++) {
      let error: unknown;
      const outcomes = await this.#api.readOwn(reads.map((read) => read.id)).catch((reason) => void (error = reason));
      reads = reads.filter((read, i) => !read.finish(outcomes?.[i]));
      if (!isTemporary(error)) return console.warn(`likewise: cannot read reactions: ${error}`);
      if (reads.length) await sleep(backoff(failures, error));
      reads = reads.filter((read) => this.#videos.get(read.id)!.watched);
    }
  }
}
