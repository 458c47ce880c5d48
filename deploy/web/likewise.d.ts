// The public types. The classes in src/ implement them.

export type Reaction = 'none' | 'like' | 'dislike';

/** Returns the user's token, or nothing if no user is logged in. */
export type TokenSource = () => string | null | undefined | Promise<string | null | undefined>;

export interface Options {
  /** The address of a node, such as https://likes.example.com. */
  url: string;
  /** The client calls this function for each click, so that the click belongs to the current user. */
  token?: TokenSource;
  /** A page of the site that returns the user's token as plain text. `token` takes precedence. */
  tokenUrl?: string;
  /** Without a token, the first reaction gets an anonymous identity. The node needs --visitors. */
  visitors?: boolean;
}

export interface Counts<T> {
  likes: T;
  /** Absent if the node does not show dislikes to the caller. */
  dislikes?: T;
}

/** What a page shows for one video. */
export interface View {
  /** The last click, or the last confirmed reaction if the state is "error". */
  reaction: Reaction;
  state: 'ready' | 'pending' | 'error' | 'disabled';
  /** Undefined until the counts are known, and for a deleted video. Rounded above 2⁵³. */
  counts?: Counts<number>;
  exactCounts?: Counts<bigint>;
  /** False if the node runs with --dislikes off. */
  canDislike: boolean;
  /** Why the last write was not confirmed. */
  error?: Error;
}

/** A video causes requests only while it has a subscriber or a write. */
export interface Video {
  /** Stays the same object until the view changes. */
  readonly view: View;
  /** Calls the listener now and after each change. Counts are live until the returned function is called. */
  readonly subscribe: (listener: (view: View) => void) => () => void;
  /**
   * Shows the reaction at once, and sends it after any earlier write.
   * Resolves when the write is confirmed or has failed: see the view's `state` and `error`. Never rejects.
   */
  set(reaction: Reaction): Promise<View>;
  /** Sends the last reaction again after an error. Resolves like `set`. */
  retry(): Promise<View>;
}

export class Client {
  constructor(options: Options);
  /** Returns the same object for the same id. Throws a RangeError unless the id is 1 to 255 bytes without control characters. */
  video(id: string): Video;
  /** Reads counts once, also on a server. The map lacks deleted videos. Rejects if another count cannot be read. */
  counts(ids: string[]): Promise<Map<string, Counts<number>>>;
  /** Reads the token and the user's reactions again. Call it after a login or logout without a page load. */
  refresh(): void;
  /** Gets the token for a likely click, which then survives if the user leaves the page at once. Call it on hover and focus. */
  prepare(): void;
}

export interface Settings extends Partial<Options> {
  labels?: Partial<Record<'label' | 'like-label' | 'dislike-label' | 'retry-label' | 'error-label', string>>;
}

/**
 * Changes the given settings for all buttons of the page, before or after the buttons exist.
 * `url` is the site's node: no other `api-url` gets a token. With `token` or `tokenUrl`, buttons ignore their token attributes.
 */
export function configure(settings: Settings): void;

/** Calls `Client.refresh` for all buttons. */
export function refresh(): void;

export class LikeButton extends HTMLElement {
  /** Shared by all buttons with the same settings. Undefined without a video, or outside a document. */
  readonly client: Client | undefined;
  /** The view that the button shows. Undefined until the button first comes near the viewport. */
  readonly view: View | undefined;
}

export type ReactedEvent = CustomEvent<{ videoId: string; reaction: Reaction; error?: Error }>;

/** The attributes of <like-button> in JSX. */
export interface LikeButtonAttributes extends NonNullable<Settings['labels']> {
  'video-id'?: string;
  'page'?: boolean;
  'api-url'?: string;
  'token-url'?: string;
  'token'?: string;
  'visitors'?: boolean;
  'disabled'?: boolean;
  'readonly'?: boolean;
  'like-only'?: boolean;
  'bare'?: boolean;
  /** Shown until live counts arrive. */
  'likes'?: number | string;
  'dislikes'?: number | string;
  /** Only for a button without a video. */
  'reaction'?: Reaction;
  'state'?: View['state'];
  /** React 18 needs `class` in place of `className`. */
  'class'?: string;
  /** React 18 needs `addEventListener` in place of these two. */
  'onreaction'?: (event: CustomEvent<Reaction>) => void;
  'onreacted'?: (event: ReactedEvent) => void;
}

declare global {
  interface HTMLElementTagNameMap {
    'like-button': LikeButton;
  }
  interface GlobalEventHandlersEventMap {
    reaction: CustomEvent<Reaction>;
    reacted: ReactedEvent;
  }
}

declare module 'react' {
  namespace JSX {
    interface IntrinsicElements {
      // The button also takes the properties of a <span>. The keyof lets this file compile without React's types.
      'like-button': LikeButtonAttributes & IntrinsicElements['span' & keyof IntrinsicElements];
    }
  }
}
