// The anonymous identity of this browser, and the reactions that the browser sent with that identity.
import type { Reaction } from '../likewise';
import { claimsOf } from './claims';
import { request } from './http';

const renewAfter = 3_600_000;
const due = ' due'; // marks a reaction after a signed-in user has clicked on the same video

type Area = 'localStorage' | 'sessionStorage';
const memory = new Map<string, string>(); // has the values that the browser refused to store

function load(key: string, area: Area = 'localStorage'): string {
  try {
    return memory.get(key) ?? globalThis[area].getItem(key) ?? '';
  } catch {
    return '';
  }
}

function save(key: string, value: string, area: Area = 'localStorage') {
  try {
    if (value) globalThis[area].setItem(key, value);
    else globalThis[area].removeItem(key);
    memory.delete(key);
  } catch {
    memory.set(key, value);
  }
}

export class Visitor {
  #key: string;
  #spareKey: string;
  #fetching?: Promise<void>;
  #nextRenewal = 0;

  constructor(private url: string) {
    this.#key = `likewise-visitor ${url}`;
    this.#spareKey = `likewise-spare ${url}`;
  }

  /** Is empty before the browser's first click as a visitor. */
  get token() {
    return load(this.#key);
  }

  /** Gets a spare token for the first click. The spare token ends with the tab, and no request contains it before a click. */
  async prefetch() {
    if (this.token || load(this.#spareKey, 'sessionStorage')) return;
    await (this.#fetching ??= this.#request()
      .then((token) => save(this.#spareKey, token, 'sessionStorage'))
      .finally(() => (this.#fetching = undefined)));
  }

  /** Makes the spare token the browser's identity, unless another tab has stored an identity. */
  activate() {
    save(this.#key, this.token || load(this.#spareKey, 'sessionStorage'));
    save(this.#spareKey, '', 'sessionStorage');
  }

  /** Drops the identity if the node refused its token. */
  drop(refused?: string) {
    if (refused === this.token) save(this.#key, '');
  }

  /** Exchanges the token for a new token with the same id. The id then outlives the token's expiry and the node's secret. */
  async renew() {
    const old = this.token;
    const now = Date.now();
    // The age is negative if the browser's clock is behind.
    if (!old || now < this.#nextRenewal || Math.abs(now - (claimsOf(old).iat ?? 0) * 1000) < renewAfter) return;
    this.#nextRenewal = now + renewAfter;
    const token = await this.#request({ Authorization: `Bearer ${old}` });
    if (this.token === old) save(this.#key, token); // another tab may have stored a token meanwhile
  }

  /** Returns the reaction that the node may have stored for this visitor. */
  reaction(id: string) {
    return (load(this.#keyOf(id)).replace(due, '') || 'none') as Reaction;
  }

  setReaction(id: string, reaction: Reaction) {
    save(this.#keyOf(id), reaction === 'none' ? '' : reaction);
  }

  /** Lets a later page undo the visitor's reaction, if this page closes before the node confirms the user's write. */
  markUndoDue(id: string) {
    if (this.reaction(id) !== 'none') save(this.#keyOf(id), this.reaction(id) + due);
  }

  isUndoDue(id: string) {
    return load(this.#keyOf(id)).endsWith(due);
  }

  #keyOf(id: string) {
    return `${this.#key}\n${id}`;
  }

  async #request(headers?: Record<string, string>): Promise<string> {
    return JSON.parse(await request(`${this.url}/v1/visitors`, { method: 'POST', headers })).token;
  }
}
