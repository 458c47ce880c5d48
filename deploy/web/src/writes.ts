// The recent writes of this browser. With their consistency tokens, a reload and another tab see each click, although the
// node reads the user's reactions from a follower.
//
// Each write has its own entry in localStorage, so tabs never overwrite each other. An entry names no user and no video.
import type { WriteReply } from './api';
import { optional } from './page';

const lifetime = 900_000; // far longer than the lag of a follower that the node still uses
const storageDelay = 5000; // the entry of another tab can become visible later than that tab's message

/** Pads an RFC 3339 time in UTC, so that strings compare like times. Date would drop the microseconds. */
export const sortable = (time = '') => time.slice(0, 19) + time.slice(20, -1).padEnd(9, '0');

interface Entry {
  savedAt: number;
  committedAt: string;
  /** Is missing while the write has no reply. */
  token?: string;
}

export class RecentWrites {
  #prefix: string;
  #strongUntil = 0;

  constructor(url: string) {
    this.#prefix = `likewise-write ${url}\n`;
  }

  /** Call save before sending a write, and again with the reply. */
  save(idempotencyKey: string, reply?: WriteReply) {
    if (!globalThis.document) return;

    const entry: Entry = { savedAt: Date.now(), committedAt: sortable(reply?.committedAt), token: reply?.consistencyToken };
    try {
      this.#load(); // deletes the expired entries
      localStorage.setItem(this.#prefix + idempotencyKey, JSON.stringify(entry));
    } catch {
      this.#strongUntil = Infinity;
    }
  }

  noteOtherTab() {
    this.#strongUntil = Math.max(this.#strongUntil, Date.now() + storageDelay);
  }

  /** Returns the query parameters that allow a follower read. The result is empty if only a strong read sees every click. */
  parameters(): string {
    const entries = globalThis.document && optional(() => this.#load());
    if (!entries || Date.now() < this.#strongUntil || entries.some((entry) => !entry.token)) return '';

    const newest = entries.sort((a, b) => (a.committedAt < b.committedAt ? -1 : 1)).at(-1);
    return `&allowStaleOwnReaction=true${newest ? `&consistencyToken=${newest.token}` : ''}`;
  }

  /** Throws if the storage is blocked or full, because an earlier page may then have failed to save its write. */
  #load(): Entry[] {
    const entries: Entry[] = [];
    for (const key of Object.keys(localStorage).filter((key) => key.startsWith(this.#prefix))) {
      const entry = optional<Entry>(() => JSON.parse(localStorage.getItem(key)!));
      if (entry && Math.abs(Date.now() - entry.savedAt) < lifetime) entries.push(entry);
      else localStorage.removeItem(key);
    }

    localStorage.setItem(this.#prefix, ' '.repeat(200)); // larger than an entry
    localStorage.removeItem(this.#prefix);
    return entries;
  }
}
