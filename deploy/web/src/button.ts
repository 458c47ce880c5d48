// <like-button> draws its own attributes. With a video-id, it copies the video's view into these attributes.
import type * as types from '../likewise';
import { Client } from './client';
import { css, html } from './template';
import { fetchToken } from './tokens';

const settings = ['video-id', 'api-url', 'token-url', 'token', 'visitors'];
const labels = {
  'label': 'Reactions',
  'like-label': 'Like',
  'dislike-label': 'Dislike',
  'retry-label': 'Try again',
  'error-label': 'Your reaction was not confirmed',
};
const kinds = ['like', 'dislike'] as const;
const exact = new Intl.NumberFormat();
const compact = new Intl.NumberFormat(undefined, { notation: 'compact', maximumFractionDigits: 1 });
const compactFrom = 100_000n;
const clients = new Map<string, Client>();
let sheet: CSSStyleSheet | undefined; // unlike <style>, a constructed sheet passes a Content-Security-Policy

function clientFor(button: Element): Client {
  const url = button.getAttribute('api-url') ?? import.meta.url.replace(/\/[^/?]*(\?.*)?$/, '');
  const token = button.getAttribute('token');
  const tokenUrl = button.getAttribute('token-url') ?? '/like-token';
  const visitors = button.hasAttribute('visitors');
  const key = JSON.stringify([url, token, tokenUrl, visitors]);
  if (!clients.has(key)) clients.set(key, new Client({ url, visitors, token: () => token ?? (tokenUrl && fetchToken(tokenUrl)) }));
  return clients.get(key)!;
}

// A server that renders pages can import this module without a DOM.
const Base: typeof HTMLElement = globalThis.HTMLElement ?? Object;

export class LikeButton extends Base implements types.LikeButton {
  static observedAttributes = [...settings, ...Object.keys(labels), 'reaction', 'state', 'likes', 'dislikes', 'bare'];

  client: Client | undefined;
  #video?: types.Video;
  #unsubscribe?: () => void;
  #connected = false;
  #lastClick: types.Reaction = 'like';

  constructor() {
    super();
    if (!sheet) (sheet = new CSSStyleSheet()).replaceSync(css);
    const root = this.attachShadow({ mode: 'open' });
    root.adoptedStyleSheets = [sheet];
    root.innerHTML = html;
    for (const kind of kinds) {
      this.#part(kind).onclick = () => {
        if (this.#dispatch(this.getAttribute('reaction') === kind ? 'none' : kind)) this.#video?.set(this.#lastClick);
      };
    }
    this.#part('retry').onclick = () => {
      this.#part('like').focus(); // the retry button disappears
      if (this.#dispatch(this.#lastClick)) this.#video?.retry();
    };
  }

  connectedCallback() {
    this.#connected = true;
    this.#render();
    this.#bind();
  }

  disconnectedCallback() {
    this.#connected = false;
    this.#bind();
  }

  attributeChangedCallback(name: string, before: string | null, after: string | null) {
    if (!this.#connected || before === after) return;
    if (settings.includes(name)) this.#bind();
    else this.#render();
  }

  #bind() {
    this.#unsubscribe?.();
    this.client = this.#video = this.#unsubscribe = undefined;
    const id = this.getAttribute('video-id');
    if (!this.#connected || id === null) return;
    this.setAttribute('state', 'disabled'); // stays if the id is invalid
    this.client = clientFor(this);
    this.#video = this.client.video(id);
    this.#unsubscribe = this.#video.subscribe(({ reaction, state, exactCounts, error }) => {
      this.#part('retry').title = error?.message ?? '';
      for (const [name, value] of Object.entries({ reaction, state, likes: '', dislikes: '', ...exactCounts })) {
        this.setAttribute(name, String(value));
      }
    });
  }

  /** Returns false if the button is disabled, or if the page handles the click itself. */
  #dispatch(reaction: types.Reaction): boolean {
    if (this.getAttribute('state') === 'disabled') return false;
    this.#lastClick = reaction;
    return this.dispatchEvent(new CustomEvent('reaction', { detail: reaction, bubbles: true, composed: true, cancelable: true }));
  }

  #render() {
    const state = this.getAttribute('state');
    this.#part('group').setAttribute('aria-label', this.#label('label'));
    for (const kind of kinds) {
      const button = this.#part(kind);
      const digits = this.getAttribute(`${kind}s`) ?? '';
      const count = /^\d+$/.test(digits) && !this.hasAttribute('bare') ? BigInt(digits) : null;
      button.lastChild!.textContent = count === null ? '–' : (count < compactFrom ? exact : compact).format(count);
      button.title = this.#label(`${kind}-label`) + (count === null ? '' : `: ${exact.format(count)}`);
      button.setAttribute('aria-label', button.title);
      button.setAttribute('aria-pressed', String(this.getAttribute('reaction') === kind));
      button.setAttribute('aria-disabled', String(state === 'disabled'));
    }
    this.#part('retry').hidden = state !== 'error';
    this.#part('retry').textContent = this.#label('retry-label');
    const status = state === 'error' ? this.#label('error-label') : '';
    if (this.#part('status').textContent !== status) this.#part('status').textContent = status; // screen readers announce each assignment
  }

  #label(name: keyof typeof labels) {
    return this.getAttribute(name) ?? labels[name];
  }

  #part(id: string) {
    return this.shadowRoot!.getElementById(id)!;
  }
}
