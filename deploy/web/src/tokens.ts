import type { Options } from '../likewise';
import { isTemporary, request } from './http';

const renewBeforeExpiry = 5000;
const renewVisitorAfter = 3_600_000;

/** Reads the claims of a JWT without checking its signature. */
export function claimsOf(token = ''): { sub?: string; exp?: number; iat?: number } {
  try {
    return { ...JSON.parse(atob(token.split('.')[1].replace(/-/g, '+').replace(/_/g, '/'))) };
  } catch {
    return {};
  }
}

/** Reads the token from a page of the site. An empty reply or a refusal means that no user is logged in. */
export async function fetchToken(url: string): Promise<string | undefined> {
  try {
    const text = (await request(url, { cache: 'no-store' })).trim();
    if (/^[\w-]+\.[\w-]+\.[\w-]+$/.test(text)) return text;
    if (text) console.warn(`likewise: ${url} must return only the token, as plain text`);
  } catch (error) {
    if (isTemporary(error)) throw error;
  }
}

/** Keeps the token of the site's user, or else of an anonymous visitor. */
export class Tokens {
  #token?: string;
  #validUntil = 0;
  #loaded = false;
  #loadAgain = false;
  #loading?: Promise<void>;
  #issuing?: Promise<void>;
  #visitorInMemory?: string;
  #nextRenewal = 0;

  constructor(private options: Options, private onUserChange: () => void) {}

  get user() {
    return claimsOf(this.#token).sub;
  }

  get readOnly() {
    return this.#loaded && !this.#token && !this.options.visitors;
  }

  async get(): Promise<string | undefined> {
    if (Date.now() >= this.#validUntil) await (this.#loading ??= this.#load().finally(() => (this.#loading = undefined)));
    this.#renewVisitor().catch(() => {}); // after a failure, the old token stays in use
    return this.#token;
  }

  /** Like get, but asks for a visitor's identity if the options allow visitors and the site gives no token. */
  async getForWrite(): Promise<string | undefined> {
    if ((await this.get()) || !this.options.visitors) return this.#token;
    await (this.#issuing ??= this.#issue().finally(() => (this.#issuing = undefined)));
    return this.#token;
  }

  /** Makes the next call ask the site again. A visitor's token is dropped if the node refused it. */
  expire(refused?: string) {
    this.#validUntil = 0;
    this.#loadAgain ||= !refused; // a reply in flight may be older than a login or logout
    if (refused && refused === this.#visitor) this.#visitor = undefined;
  }

  async #load() {
    let token;
    do {
      this.#loadAgain = false;
      token = await this.options.token?.();
    } while (this.#loadAgain);
    this.#use(token || this.#visitor);
  }

  async #issue() {
    const token = this.#visitor ?? (await this.#requestVisitorToken());
    this.#use((this.#visitor ??= token)); // another tab may have stored an identity meanwhile
  }

  /** Exchanges a visitor's token for a new token with the same id. The id then outlives the token's expiry and the node's secret. */
  async #renewVisitor() {
    const old = this.#token;
    const now = Date.now();
    if (!old || old !== this.#visitor || now < this.#nextRenewal) return;
    // The age is negative if the browser's clock is behind.
    if (Math.abs(now - (claimsOf(old).iat ?? 0) * 1000) < renewVisitorAfter) return;
    this.#nextRenewal = now + renewVisitorAfter;
    const token = await this.#requestVisitorToken({ Authorization: `Bearer ${old}` });
    if (this.#visitor === old) this.#visitor = token; // another tab may have stored a token meanwhile
    if (this.#token === old) this.#use(token);
  }

  async #requestVisitorToken(headers?: Record<string, string>): Promise<string> {
    return JSON.parse(await request(`${this.options.url}/v1/visitors`, { method: 'POST', headers })).token;
  }

  #use(token?: string) {
    const { sub, exp = Infinity } = claimsOf(token);
    const changed = this.#loaded && sub !== this.user;
    this.#token = token;
    this.#validUntil = exp * 1000 - renewBeforeExpiry;
    this.#loaded = true;
    if (changed) this.onUserChange();
  }

  get #visitor(): string | undefined {
    if (!this.options.visitors) return undefined;
    try {
      return localStorage.getItem(`likewise-visitor ${this.options.url}`) || this.#visitorInMemory;
    } catch {
      return this.#visitorInMemory;
    }
  }

  set #visitor(token) {
    try {
      localStorage.setItem(`likewise-visitor ${this.options.url}`, token ?? '');
    } catch {
      this.#visitorInMemory = token; // the browser blocks storage
    }
  }
}
