import type * as types from '../likewise';
import { Api, batches } from './api';
import { backoff, isTemporary, sleep } from './http';
import { Live, type Message } from './live';
import { Tokens } from './tokens';
import { VideoState } from './video';

export class Client implements types.Client {
  #videos = new Map<string, VideoState>();
  #api: Api;
  #live: Live;
  #syncTimer?: ReturnType<typeof setTimeout>;

  constructor(options: types.Options) {
    const url = options.url.replace(/\/+$/, '');
    this.#api = new Api(url, new Tokens({ ...options, url }, () => this.#changeUser()));
    this.#live = new Live(this.#api, (message) => this.#receive(message));
    if (!globalThis.document) return;
    // While the user was away, the user may have logged in, or reacted on another device.
    addEventListener('focus', () => this.refresh());
    // A browser may freeze a hidden tab, so a hidden tab must not lead the stream.
    document.addEventListener('visibilitychange', () => (document.hidden ? this.#live.watch([]) : this.refresh()));
    addEventListener('online', () => {
      this.#live.reconnect();
      this.refresh();
    });
  }

  video(id: string): types.Video {
    // One invalid id would fail a whole batch, and the stream of all tabs.
    if (!/^[\w.~:@+=,|-]{1,128}$/.test(id)) throw new RangeError(`video id "${id}": use 1 to 128 of A-Z a-z 0-9 - . _ ~ : @ + = , |`);
    if (!this.#videos.has(id)) {
      this.#videos.set(id, new VideoState(id, this.#api, () => this.#syncSoon(), (type) => this.#live.sendToOtherTabs({ type, id })));
    }
    return this.#videos.get(id)!;
  }

  refresh() {
    this.#api.tokens.expire();
    for (const video of this.#videos.values()) video.refresh();
  }

  #changeUser() {
    for (const video of this.#videos.values()) video.changeUser();
    this.#live.reconnect(); // a stream of private counts uses the previous user's token
  }

  #receive(message: Message) {
    if (message.type === 'counts') {
      for (const outcome of message.outcomes) this.#videos.get(outcome.videoId)?.receiveLive(outcome);
    } else if ('id' in message) {
      if (!this.#api.tokens.user) this.#api.tokens.expire(); // the other tab has a token
      this.#videos.get(message.id)?.receiveOtherTab(message.type);
    }
  }

  // The timer collects all videos of a list for one read.
  #syncSoon() {
    this.#syncTimer ??= setTimeout(() => {
      this.#syncTimer = undefined;
      if (globalThis.document?.hidden) return;
      const watched = [...this.#videos.values()].filter((video) => video.watched);
      this.#live.watch(watched.map((video) => video.id));
      for (const ids of batches(watched.filter((video) => video.needsRead).map((video) => video.id))) void this.#read(ids);
    });
  }

  async #read(ids: string[]) {
    let reads = ids.map((id) => ({ id, finish: this.#videos.get(id)!.beginRead() }));
    for (let failures = 1; ; failures++) {
      let error: unknown;
      const outcomes = await this.#api.readOwn(reads.map((read) => read.id)).catch((reason) => void (error = reason));
      reads = reads.filter((read, i) => !read.finish(outcomes?.[i]));
      if (!isTemporary(error)) return console.warn(`likewise: cannot read reactions: ${error}`);
      if (!reads.length) return;
      await sleep(backoff(failures, error));
    }
  }
}
