// The public types. The classes in src/ implement them.

export type Reaction = 'none' | 'like' | 'dislike';

export interface Options {
  /** The address of a node, such as https://likes.example.com. */
  url: string;
  /** Returns the user's token, or undefined if no user is logged in. The client calls it again to renew the token. */
  token?: () => string | undefined | Promise<string | undefined>;
  /** Without a token, the first reaction gets an anonymous identity. The node needs --visitors. */
  visitors?: boolean;
}

export interface Counts<T> {
  likes: T;
  dislikes: T;
}

/** What a page shows for one video. */
export interface View {
  /** The last click, or the last confirmed reaction if the state is "error". */
  reaction: Reaction;
  state: 'ready' | 'pending' | 'error' | 'disabled';
  /** Undefined until the counts are known, and for a deleted video. Rounded above 2⁵³. */
  counts?: Counts<number>;
  exactCounts?: Counts<bigint>;
  /** Why the last write was not confirmed. */
  error?: Error;
}

export interface Video {
  readonly view: View;
  /** Calls the listener now and after each update. Counts are live until the returned function is called. */
  subscribe(listener: (view: View) => void): () => void;
  /** Shows the reaction at once, and sends it after any earlier write. */
  set(reaction: Reaction): void;
  /** Sends the last reaction again after an error. */
  retry(): void;
}

export class Client {
  constructor(options: Options);
  /** Returns the same object for the same id. Throws a RangeError if the id is invalid. */
  video(id: string): Video;
  /** Reads the token and the user's reactions again. Call it after a login or logout without a page load. */
  refresh(): void;
}

export class LikeButton extends HTMLElement {
  /** Shared by all buttons with the same settings. Undefined without a video-id, or outside a document. */
  readonly client: Client | undefined;
}

declare global {
  interface HTMLElementTagNameMap {
    'like-button': LikeButton;
  }
  interface GlobalEventHandlersEventMap {
    reaction: CustomEvent<Reaction>;
  }
}
