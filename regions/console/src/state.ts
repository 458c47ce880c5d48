import type { VNode } from 'preact';
import { useLayoutEffect, useState } from 'preact/hooks';

/** Shared holds a value that several components use. */
class Shared<T> {
  private listeners = new Set<(value: T) => void>();

  constructor(public value: T) {}

  set(value: T) {
    this.value = value;
    this.listeners.forEach((listener) => listener(value));
  }

  /** use returns the value, and renders the calling component again whenever the value changes. */
  use(): T {
    const [, listener] = useState(this.value);

    useLayoutEffect(() => {
      this.listeners.add(listener);
      return () => this.listeners.delete(listener);
    }, []);

    return this.value;
  }
}

const tokenKey = 'likewise-console-token';

/** session holds the token, or the reason why the node refused the last token. */
export const session = new Shared({ token: sessionStorage.getItem(tokenKey) ?? '', refusal: '' });
/** route is the fragment of the current view, such as "/video?id=cat". A browser sends no fragment, so ids reach no access log. */
export const route = new Shared('');
/** revision counts the administrator's actions. The open view loads its data again after each action. */
export const revision = new Shared(0);
export const dialog = new Shared<VNode | null>(null);
/** notice is the result of the last action. */
export const notice = new Shared<{ text: string; failed?: boolean } | null>(null);

/** signIn keeps the token until the tab closes. */
export function signIn(token: string) {
  sessionStorage.setItem(tokenKey, token);
  session.set({ token, refusal: '' });
}

export function signOut(refusal = '') {
  sessionStorage.removeItem(tokenKey);
  session.set({ token: '', refusal });
  dialog.set(null);
  notice.set(null);
}

export function href(view: 'video' | 'user' | 'search', id: string): string {
  return `#/${view}?${new URLSearchParams({ id })}`;
}

/** readAddress opens the view that the address names. It removes a token from the address. */
export function readAddress() {
  if (location.hash.startsWith('#token=')) {
    const token = location.hash.slice('#token='.length);
    history.replaceState(null, '', `#${route.value || '/'}`);
    signIn(token);
  }

  dialog.set(null);
  notice.set(null);
  route.set(location.hash.slice(1) || '/');
}
