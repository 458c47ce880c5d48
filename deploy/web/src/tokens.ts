// The token of the site's user, or else of an anonymous visitor.
//
// A user can log in or out without notice. So each click, and each repeat of a write, asks the site for the token.
// Only a page that closes before the site's answer sends a click with the previous answer.
import type { Options } from '../likewise';
import { claimsOf, userOf } from './claims';
import { isOffline, isTemporary, open, StatusError, withTimeout } from './http';
import { Visitor } from './visitor';

const renewBeforeExpiry = 5000;
const prepareInterval = 5000; // limits the requests of a pointer that moves over a list

export class Tokens {
  readonly visitor: Visitor;
  /** Identifies the site's user. It is empty for a guest, and undefined before the site's first answer. */
  user?: string;
  #siteToken = '';
  #trusted = false; // there was no sign of a login or logout since the site's last answer
  #reading?: Promise<string>; // the newest call of the site, while that call is in flight
  #readAt = 0;
  #refreshes = 0;
  #redirectsUsers = false; // a redirect has led to a token, so a redirect is no sign of a guest

  constructor(private options: Options, private onUserChange: () => void) {
    this.visitor = new Visitor(options.url);
  }

  get current() {
    return this.#siteToken || (this.options.visitors ? this.visitor.token : '');
  }

  get readOnly() {
    return this.user === '' && !this.options.visitors;
  }

  get #isVisitor() {
    return this.user === '' && this.options.visitors;
  }

  /** Returns the token for a read. */
  async get(): Promise<string> {
    const { exp = Infinity } = claimsOf(this.#siteToken);
    if (Date.now() >= exp * 1000 - renewBeforeExpiry) await (this.#reading ?? this.read());
    await this.#settle();
    return this.current;
  }

  /** Returns the token for a click of the given user, or no token if that user has left. A guest becomes a visitor. */
  async getForWrite(user?: string): Promise<string> {
    await this.#settle();
    if (user === this.user && this.#isVisitor && !this.current) {
      await this.visitor.prefetch().catch((error: Error) => {
        throw isOffline() ? error : new StatusError(403, error.message); // a refusal can last for an hour, so do not retry
      });
      await this.#settle();
    }
    return this.getAtOnce(user);
  }

  /** Like getForWrite, but waits for no request. Returns no token after a sign of a login or logout. */
  getAtOnce(user?: string): string {
    if (!this.#trusted || user !== this.user) return '';
    if (this.#isVisitor && !this.current) {
      this.visitor.activate();
      if (this.current) this.onUserChange();
    }
    return this.current;
  }

  /** Asks the site which user is clicking now. */
  async identify(): Promise<string | undefined> {
    const [before, refreshes] = [this.user, this.#refreshes];
    const user = userOf(await this.read());
    // After a refresh, the site's answer may describe a login that followed the click.
    return refreshes === this.#refreshes ? user : (before ?? user);
  }

  /** Asks the site for the token. Only the answer to the newest call becomes the current token. */
  read(): Promise<string> {
    const { token, tokenUrl } = this.options;
    const ask = async (signal: AbortSignal) => (await (token ? token() : tokenUrl && this.#fetchToken(tokenUrl, signal))) || '';
    const reading: Promise<string> = withTimeout(ask)
      .then((answer) => {
        if (this.#reading === reading) this.#use(answer);
        return answer;
      }, (error) => {
        if (this.#reading === reading) this.expire(); // many login libraries throw after a logout
        throw error;
      })
      .finally(() => {
        if (this.#reading === reading) this.#reading = undefined;
      });
    this.#readAt = Date.now();
    return (this.#reading = reading);
  }

  /** Gets the tokens for a click that may follow. */
  async prepare() {
    if (Date.now() - this.#readAt < prepareInterval) await this.#settle();
    else await this.read();
    if (this.#isVisitor) await this.visitor.prefetch();
  }

  /** Makes the next request wait for a new answer from the site. An answer in flight may be older than a login or logout. */
  expire() {
    this.#trusted = false;
    this.#reading = undefined;
  }

  /** Like expire, for a login or logout that may have happened just now. */
  refresh() {
    this.#refreshes++;
    this.expire();
  }

  /** Reads the token from a page of the site. An empty reply, a refusal or a redirect to a login page means a guest. */
  async #fetchToken(url: string, signal: AbortSignal): Promise<string | undefined> {
    let response: Response;
    try {
      response = await open(url, { cache: 'no-store', signal });
    } catch (error) {
      if (!isTemporary(error)) return;
      if (error instanceof StatusError || this.#redirectsUsers) throw error;

      // A browser reports a redirect to a login page on another origin as a network error. Only a second request shows the redirect.
      const { type } = await fetch(url, { cache: 'no-store', signal, redirect: 'manual' });
      if (type === 'opaqueredirect') return;
      throw error;
    }

    const text = (await response.text()).trim();
    if (/^[\w-]+\.[\w-]+\.[\w-]+$/.test(text)) {
      this.#redirectsUsers ||= response.redirected;
      return text;
    }
    if (text) console.warn(`likewise: ${url} must return only the token, as plain text`);
  }

  async #settle() {
    while (this.#reading || !this.#trusted) await (this.#reading ?? this.read());
    if (this.#isVisitor) this.visitor.renew().catch(() => {}); // after a failure, the old token stays in use
  }

  #use(token: string) {
    const before = this.user;
    this.#siteToken = token;
    this.#trusted = true;
    this.user = userOf(token);
    if (before !== undefined && before !== this.user) this.onUserChange();
  }
}
