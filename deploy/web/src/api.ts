// The REST calls. Each method makes one attempt. A call through #withToken makes a second attempt after status 401.
import type { Counts, Reaction } from '../likewise';
import { abortable, open, randomId, request, StatusError, statusOf } from './http';
import { warnOnce } from './page';
import type { Tokens } from './tokens';
import { RecentWrites } from './writes';

const maxIdBytes = 255;
const maxIds = 100;
const maxQuery = 7000; // nginx allows a request line of 8 KiB, and the node a message of 16 KiB
const streamTimeout = 40_000; // the node sends a comment every 15 s

export interface WireCounts extends Counts<string | bigint> {
  asOf: string;
  disabled?: boolean;
}

export interface Outcome {
  videoId: string;
  counts?: WireCounts;
  ownReaction?: { reaction: string };
  countsMayLackOwnReaction?: boolean;
  error?: { code: string };
}

export interface WriteReply {
  counts?: WireCounts;
  committedAt?: string;
  consistencyToken?: string;
  previousReaction?: string;
}

/** One click. All its attempts have the same user and idempotency key. */
export interface Intent {
  reaction: Reaction;
  key: string;
  attempts: number;
  /** The user who clicked: see Tokens.user. While `identifying` is set, `user` is the last known user. */
  user?: string;
  identifying?: Promise<void>;
  /** The site has just named the user, so the next attempt need not ask the site again. */
  fresh?: boolean;
  /** The user has left, so the click is never sent again. */
  dropped?: boolean;
  /** An attempt is in flight that outlives the page. */
  keptAlive?: boolean;
}

// A browser escapes an apostrophe in a query, although encodeURIComponent does not.
const parameter = (id: string) => `videoIds=${encodeURIComponent(id).replaceAll("'", '%27')}`;
const query = (ids: string[]) => ids.map(parameter).join('&');
const bearer = (token?: string): Record<string, string> => (token ? { Authorization: `Bearer ${token}` } : {});

/** Throws for an id that the node would refuse. One such id would fail a whole batch, and the stream of all tabs. */
export function checkId(id: string) {
  if (typeof id === 'string' && /^[^\p{Cc}\p{Cs}]+$/u.test(id) && encodeURIComponent(id).replace(/%../g, '.').length <= maxIdBytes) return;
  throw new RangeError(`video id ${JSON.stringify(id)}: use 1 to ${maxIdBytes} bytes of UTF-8 without control characters`);
}

/** Splits ids into lists that fit one request. Sorted ids give a page one URL in HTTP caches. */
export function batches(ids: string[]): string[][] {
  const lists: string[][] = [];
  let bytes = 0;
  for (const id of [...new Set(ids)].sort()) {
    const last = lists.at(-1);
    const size = parameter(id).length + 1;
    if (last && last.length < maxIds && bytes + size <= maxQuery) {
      last.push(id);
      bytes += size;
    } else {
      lists.push([id]);
      bytes = size;
    }
  }
  return lists;
}

export class Api {
  readonly writes: RecentWrites;
  canDislike = true;
  canStream = true;
  #privateCounts = false;
  #originAllowed = false; // a read with a token has passed the CORS preflight

  constructor(readonly url: string, readonly tokens: Tokens) {
    this.writes = new RecentWrites(url);
  }

  write(id: string, intent: Intent, signal: AbortSignal): Promise<WriteReply> {
    return this.#withToken(async (token) => {
      intent.dropped ||= intent.user !== this.tokens.user;
      if (!token || intent.dropped) throw new StatusError(403, 'the user is not logged in');
      // A browser may refuse keepalive, so repeats go without it.
      intent.keptAlive = !intent.attempts;
      try {
        return await this.#sendClick(id, intent, token, { signal, keepalive: intent.keptAlive }).finally(() => (intent.keptAlive = false));
      } catch (error) {
        if (error instanceof TypeError && !this.#originAllowed) await abortable(this.#checkOrigin(id, token), signal);
        throw error;
      }
    }, () => abortable(this.tokens.getForWrite(intent.user), signal));
  }

  /** Sends a click from a page that is closing, and so cannot wait for the site or for an earlier write. */
  writeAtOnce(id: string, intent: Intent) {
    const token = !intent.keptAlive && !intent.dropped && this.tokens.getAtOnce(intent.user);
    if (token) this.#sendClick(id, intent, token, { keepalive: true }).catch(() => {});
  }

  /** Removes the reaction that this browser sent as a visitor. */
  undoVisitor(id: string, signal?: AbortSignal): Promise<WriteReply> {
    return this.#vote(id, 'none', randomId(), this.tokens.visitor.token, { signal });
  }

  /** Reads counts together with the user's reactions, if there is a user. */
  readOwn(ids: string[]) {
    return this.#withToken((token) => this.#batchGet(query(ids) + (token ? `&ownReaction=true${this.writes.parameters()}` : ''), token));
  }

  readCounts(ids: string[]) {
    return this.#withTokenIfPrivate((token) => this.#batchGet(query(ids), token));
  }

  /** Like readCounts, but a server always sends its token. The token's scope may reveal hidden dislikes. */
  readCountsOnce(ids: string[]) {
    return globalThis.document ? this.readCounts(ids) : this.#withToken((token) => this.#batchGet(query(ids), token));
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
      this.canStream = false; // stays false if the browser lacks one of the next two features
      const reader = response.body!.getReader();
      const decoder = new TextDecoder();
      this.canStream = true;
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

  /**
   * Throws if the node refuses the page's origin. A browser reports that refusal as a network error.
   * But every origin can load the script, and only a listed origin can read with a token.
   */
  async #checkOrigin(id: string, token: string) {
    const scriptError = await request(`${this.url}/likewise.js`, { cache: 'no-store' }).then(() => undefined, (reason: Error) => reason);
    if (scriptError) return;

    const readError = await this.#batchGet(query([id]), token).then(() => undefined, (reason: Error) => reason);
    // An infinite retryAfter stops the retries.
    // Status 0 leaves the write unconfirmed, because a bad network can look like a refusal.
    if (readError instanceof TypeError) throw new StatusError(0, "the node's --cors-origins must list this origin", Infinity);
  }

  #sendClick(id: string, intent: Intent, token: string, init: RequestInit) {
    const { visitor } = this.tokens;
    // Note the write before sending it, because the page may close before the reply.
    if (intent.user) visitor.markUndoDue(id);
    else if (intent.reaction !== 'none') visitor.setReaction(id, intent.reaction);
    intent.attempts++;
    return this.#vote(id, intent.reaction, intent.key, token, init);
  }

  // All writes have one URL, so one cached CORS preflight serves all videos.
  async #vote(id: string, action: Reaction, idempotencyKey: string, token: string, init: RequestInit): Promise<WriteReply> {
    const headers = { ...bearer(token), 'Content-Type': 'application/json' };
    const body = JSON.stringify({ content_id: id, action, idempotencyKey });

    this.writes.save(idempotencyKey);
    const reply: WriteReply = JSON.parse(await request(`${this.url}/v1/votes`, { ...init, method: 'POST', headers, body }));
    this.writes.save(idempotencyKey, reply);
    return reply;
  }

  async #batchGet(parameters: string, token?: string): Promise<Outcome[]> {
    const url = `${this.url}/v1/reaction-counts:batchGet?${parameters}`;
    const reply = await request(url, { headers: bearer(token) }).then(JSON.parse).catch((error) => {
      // A web server answers an unknown path with the app's HTML, or with one of these statuses.
      if (error instanceof SyntaxError || [403, 404].includes(statusOf(error))) {
        warnOnce(`cannot read counts from ${this.url}: if the node has another address, call configure({ url })`);
      }
      throw error;
    });

    this.canDislike = reply.dislikeMode !== 'DISLIKES_OFF';
    this.#originAllowed ||= !!token;
    return reply.outcomes;
  }

  async #withToken<T>(call: (token?: string) => Promise<T>, getToken = () => this.tokens.get()): Promise<T> {
    for (let attempt = 1; ; attempt++) {
      const token = await getToken();
      try {
        return await call(token);
      } catch (error) {
        if (statusOf(error) !== 401 || attempt === 2) throw error;
        this.tokens.visitor.drop(token);
        this.tokens.expire();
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
