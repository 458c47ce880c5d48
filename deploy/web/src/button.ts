// <like-button> draws the view of its video. Without a video, it draws its attributes.
// It never changes its own attributes, because React compares them with the server's HTML.
import type * as types from '../likewise';
import type { Client } from './client';
import { formatCount, languageOf, optional, pageId, warnOnce, watchPage } from './page';
import { clientFor, closeUnusedClients, hasFlag, leaveGroup, refresh, settings } from './settings';
import { addStyles, createGroup, kinds, setAttributes, setText } from './template';
import { watchViewport } from './viewport';

const labels = {
  'label': 'Reactions',
  'like-label': 'Like',
  'dislike-label': 'Dislike',
  'retry-label': 'Try again',
  'error-label': 'Your reaction was not confirmed',
};
const sources = ['video-id', 'page', 'api-url', 'token-url', 'token', 'visitors'];
const looks = ['reaction', 'state', 'likes', 'dislikes', 'bare', 'disabled', 'readonly', 'like-only', 'lang'];
const customStates = ['ready', 'pending', 'error', 'disabled', ...kinds];
const compactFrom = 100_000n;

/** The update function of each button that is in a document. */
const connected = new Map<Element, (nearViewport?: boolean) => void>();
let viewport: IntersectionObserver | undefined;

function updateAll() {
  for (const update of connected.values()) update();
}

export function configure(changes: types.Settings) {
  Object.assign(settings, changes, { labels: { ...settings.labels, ...changes.labels } });
  if ('token' in changes) refresh();
  updateAll();
}

export function defineButton() {
  viewport = optional(() => watchViewport((button, near) => connected.get(button)?.(near)));
  watchPage(updateAll);
  customElements.define('like-button', LikeButton);
}

// A server that renders pages can import this module without a DOM.
const Base: typeof HTMLElement = globalThis.HTMLElement ?? Object;

// No property has the name of an attribute. React 19 would set that property, and not the attribute.
export class LikeButton extends Base implements types.LikeButton {
  static observedAttributes = [...sources, ...looks, ...Object.keys(labels)];

  client: Client | undefined;
  #root = this.attachShadow({ mode: 'open', delegatesFocus: true });
  #states = optional(() => this.attachInternals().states);
  #id: string | null = null;
  #video?: types.Video;
  #view?: types.View; // stays while the button is far from the viewport
  #reportedView?: types.View;
  #unsubscribe?: () => void;
  #nearViewport = false;
  #lastClick: types.Reaction = 'like';

  constructor() {
    super();
    addStyles(this.#root);
    this.#root.addEventListener('slotchange', () => this.#render());
    this.addEventListener('click', (event) => {
      // A surrounding link, label or summary must not act on the click. The click still bubbles.
      if (!hasFlag(this, 'readonly')) event.preventDefault();

      const button = event.composedPath().find((target) => target instanceof HTMLButtonElement && this.#root.contains(target));
      if (button) void this.#click((button as Element).id as types.Reaction | 'retry');
    });
    for (const type of ['pointerenter', 'pointerdown', 'focusin']) {
      this.addEventListener(type, () => this.#state !== 'disabled' && !hasFlag(this, 'readonly') && this.client?.prepare());
    }
  }

  get view() {
    return this.#view;
  }

  connectedCallback() {
    if (!connected.size) refresh(); // another user may have logged in on a route without buttons
    connected.set(this, (nearViewport) => this.#update(nearViewport));
    viewport?.observe(this);
    this.#update(!viewport);
  }

  disconnectedCallback() {
    connected.delete(this);
    viewport?.unobserve(this);
    this.#update(false);
  }

  attributeChangedCallback(name: string, before: string | null, after: string | null) {
    if (!connected.has(this) || before === after) return;

    // A framework gives a renewed token to one button after the other. Wait until all buttons have the token.
    if (name === 'token') queueMicrotask(() => this.#update());
    else this.#update();
  }

  #update(nearViewport = this.#nearViewport) {
    this.#nearViewport = nearViewport;
    const video = this.#findVideo();
    if (video !== this.#video || !nearViewport) {
      this.#unsubscribe?.();
      this.#unsubscribe = undefined;
    }
    if (video !== this.#video) this.#view &&= video?.view;
    this.#video = video;
    if (nearViewport) this.#unsubscribe ??= video?.subscribe((view) => this.#render(view));
    if (connected.has(this)) this.#render();

    // A removed button closes no client, because the app's next route usually needs the same client.
    if (this.client) closeUnusedClients();
    else leaveGroup(this);
  }

  #findVideo(): types.Video | undefined {
    this.client = undefined;
    this.#id = this.getAttribute('video-id') ?? (hasFlag(this, 'page') ? pageId() : null);
    if (this.#id === null || !connected.has(this)) return;
    try {
      return (this.client = clientFor(this, this.#id)).video(this.#id);
    } catch (error) {
      if (this.#nearViewport) warnOnce(error instanceof RangeError ? `set another video-id: ${error}` : `${error}`);
    }
  }

  async #click(target: types.Reaction | 'retry') {
    this.#update(); // the address may have changed without an event
    if (this.#state === 'disabled') return;
    const [video, videoId] = [this.#video, this.#id];
    if (target === 'retry') this.#part('like').focus(); // the retry button disappears
    else this.#lastClick = this.#reaction === target ? 'none' : target;
    if (!this.#dispatch('reaction', this.#lastClick) || !video) return;
    const view = await (target === 'retry' ? video.retry() : video.set(this.#lastClick));
    if (video === this.#video) this.#render(video.view); // a button far from the viewport has no subscription
    this.#update(); // the token may have changed during the write
    if (view === this.#reportedView) return; // fast clicks share one write
    this.#reportedView = view;
    this.#dispatch('reacted', { videoId, reaction: view.reaction, error: view.error });
  }

  /** Returns false if a listener called preventDefault. */
  #dispatch(type: string, detail: unknown): boolean {
    return this.dispatchEvent(new CustomEvent(type, { detail, bubbles: true, composed: true, cancelable: type === 'reaction' }));
  }

  get #state() {
    if (hasFlag(this, 'disabled')) return 'disabled';
    if (this.#id === null) return this.getAttribute('state') ?? 'ready';
    return this.#video ? (this.#view?.state ?? 'ready') : 'disabled';
  }

  get #reaction() {
    return this.#id === null ? this.getAttribute('reaction') : this.#view?.reaction;
  }

  #render(view = this.#view) {
    this.#view = view;
    const readonly = hasFlag(this, 'readonly');
    const state = readonly ? 'ready' : this.#state;
    // After the node turns dislikes off, a user can still undo an earlier dislike.
    const likeOnly = hasFlag(this, 'like-only') || (view?.canDislike === false && view.reaction !== 'dislike');
    const classes = [readonly && 'readonly', likeOnly && 'like-only', hasFlag(this, 'bare') && 'bare'].filter(Boolean);
    this.#build(readonly ? 'span' : 'button');

    // A like-only button gets no ARIA group. Otherwise a row of emoji would be many groups with one name.
    const isGroup = !likeOnly || this.hasAttribute('label');
    setAttributes(this.#part('group'), {
      'role': isGroup ? 'group' : null,
      'aria-label': isGroup ? this.#label('label') : null,
      'data-state': state,
      'class': classes.join(' '),
    });

    for (const kind of kinds) {
      this.#renderCount(kind);
      const pressed = this.#reaction === kind;
      setAttributes(this.#part(kind), readonly ? { role: 'img' } : { 'aria-pressed': pressed, 'aria-disabled': state === 'disabled' });
    }
    setAttributes(this.#part('retry'), { title: view?.error?.message ?? '' });
    setText(this.#part('retry'), this.#label('retry-label'));
    setText(this.#part('status'), state === 'error' ? this.#label('error-label') : '');
    optional(() => {
      for (const name of customStates) this.#states![name === state || name === this.#reaction ? 'add' : 'delete'](name);
    });
  }

  #build(tag: 'button' | 'span') {
    if (this.#part('like')?.localName === tag) return;
    this.#part('group')?.remove();
    this.#root.append(createGroup(tag));
  }

  #renderCount(kind: 'like' | 'dislike') {
    const side = this.#part(kind);
    const name = this.#sideName(kind);
    const count = this.#count(`${kind}s`);
    setAttributes(side.lastElementChild!, { part: count === 0n ? 'count zero' : 'count' });

    if (count === undefined) {
      // If only the likes are known, the site hides the number of dislikes.
      setText(side.lastChild!, this.#count('likes') === undefined ? '–' : '');
      setAttributes(side, { 'title': name, 'aria-label': name });
      return;
    }

    const exact = formatCount(count, languageOf(this), 'standard');
    const visible = count < compactFrom ? exact : formatCount(count, languageOf(this), 'compact');
    setText(side.lastChild!, visible);
    // Voice control needs the visible text in the name. A screen reader gets the title as the description.
    setAttributes(side, { 'title': `${name}: ${exact}`, 'aria-label': `${name}: ${visible}` });
  }

  /** Returns the side's own label, or else the common label and the icon's text, such as "Like 🎉". */
  #sideName(kind: 'like' | 'dislike') {
    const label = this.#label(`${kind}-label`);
    const icon = this.querySelector(`[slot=${kind}-icon]:not(svg, [aria-hidden=true])`);
    const image = icon?.querySelector('img') ?? icon; // WordPress can replace an emoji with an image
    const text = icon?.textContent?.trim() || image?.getAttribute('alt');
    return text && !this.hasAttribute(`${kind}-label`) ? `${label} ${text}` : label;
  }

  /** Returns the live count, or the attribute's count until live counts arrive. */
  #count(name: 'likes' | 'dislikes'): bigint | undefined {
    if (hasFlag(this, 'bare')) return;
    if (this.#view?.exactCounts) return this.#view.exactCounts[name];
    const digits = this.getAttribute(name) ?? '';
    return /^\d{1,19}$/.test(digits) ? BigInt(digits) : undefined;
  }

  #label(name: keyof typeof labels) {
    return this.getAttribute(name) ?? settings.labels?.[name] ?? labels[name];
  }

  #part(id: string) {
    return this.#root.getElementById(id)!;
  }
}
