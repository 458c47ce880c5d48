// The REST calls. Each method makes one attempt, and a second attempt after status 401.
import type { Reaction } from '../likewise';
import { open, request, StatusError, statusOf } from './http';
import { claimsOf, type Tokens } from './tokens';

const maxIds = 100;
const maxQuery = 7000; // nginx allows a request line of 8 KiB
const streamTimeout = 40_000; // the node sends a comment every 15 s

export interface WireCounts {
  likes: string;
  dislikes: string;
  asOf: string;
}

export interface Outcome {
  videoId: string;
  counts?: WireCounts;
  ownReaction?: { reaction: string };
  error?: { code: string };
}

export interface WriteReply {
  counts?: WireCounts;
  committedAt?: string;
}

/** One click. All its attempts have the same user and idempotency key. Beyond the quota of keys, they have no key. */
export interface Intent {
  reaction: Reaction;
  key: string;
  user?: string;
  attempts: number;
}

const query = (ids: string[]) => ids.map((id) => `videoIds=${encodeURIComponent(id)}`).join('&');
const bearer = (token?: string): Record<string, string> => (token ? { Authorization: `Bearer ${token}` } : {});

/** Splits ids into lists that fit one request. Sorted ids give a page one URL in HTTP caches. */
export function batches(ids: string[]): string[][] {
  const lists: string[][] = [];
  for (const id of [...new Set(ids)].sort()) {
    const last = lists.at(-1);
    if (last && last.length < maxIds && query(last).length < maxQuery) last.push(id);
    else lists.push([id]);
  }
  return lists;
}

export class Api {
  #privateCounts = false;

  constructor(readonly url: string, readonly tokens: Tokens) {}

  write(id: string, intent: Intent): Promise<WriteReply> {
    return this.#withToken(async (token) => {
      const user = claimsOf(token).sub;
      if (!token || (intent.user ??= user) !== user) throw new StatusError(403, 'the user is not logged in');
      intent.attempts++;
      return JSON.parse(await request(`${this.url}/v1/videos/${encodeURIComponent(id)}/reaction`, {
        method: 'PUT',
        headers: { ...bearer(token), 'Content-Type': 'application/json' },
        body: JSON.stringify({ reaction: intent.reaction.toUpperCase(), idempotencyKey: intent.key }),
      }));
    }, () => this.tokens.getForWrite());
  }

  /** Reads counts together with the user's reactions, if there is a user. */
  readOwn(ids: string[]) {
    return this.#withToken((token) => this.#batchGet(query(ids) + (token ? '&ownReaction=true' : ''), token));
  }

  readCounts(ids: string[]) {
    return this.#withTokenIfPrivate((token) => this.#batchGet(query(ids), token));
  }

  /** Reads Server-Sent Events until the stream ends. EventSource cannot send a token or report a status. */
  async watch(ids: string[], signal: AbortSignal, deliver: (outcomes: Outcome[]) => void) {
    const controller = new AbortController();
    const abort = () => controller.abort();
    signal.addEventListener('abort', abort);
    let timer = setTimeout(abort, streamTimeout);
    try {
      const url = `${this.url}/v1/reaction-counts:watch?${query(ids)}`;
      const response = await this.#withTokenIfPrivate((token) => open(url, { headers: bearer(token), signal: controller.signal }));
      const reader = response.body!.getReader();
      const decoder = new TextDecoder();
      let partialLine = '';
      for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
        clearTimeout(timer);
        timer = setTimeout(abort, streamTimeout);
        const lines = (partialLine + decoder.decode(chunk.value, { stream: true })).split('\n');
        partialLine = lines.pop()!;
        for (const line of lines) if (line.startsWith('data:')) deliver(JSON.parse(line.slice(5)).outcomes ?? []);
      }
    } finally {
      clearTimeout(timer);
      signal.removeEventListener('abort', abort);
      abort();
    }
  }

  async #batchGet(parameters: string, token?: string): Promise<Outcome[]> {
    return JSON.parse(await request(`${this.url}/v1/reaction-counts:batchGet?${parameters}`, { headers: bearer(token) })).outcomes;
  }

  async #withToken<T>(call: (token?: string) => Promise<T>, getToken = () => this.tokens.get()): Promise<T> {
    for (let attempt = 1; ; attempt++) {
      const token = await getToken();
      try {
        return await call(token);
      } catch (error) {
        if (statusOf(error) !== 401 || attempt === 2) throw error;
        this.tokens.expire(token);
      }
    }
  }

  // A request without a token needs no CORS preflight, so it also works from an unlisted origin.
  async #withTokenIfPrivate<T>(call: (token?: string) => Promise<T>): Promise<T> {
    try {
      if (!this.#privateCounts) return await call();
    } catch (error) {
      if (statusOf(error) !== 401) throw error;
      this.#privateCounts = true;
    }
    return this.#withToken(call);
  }
}
