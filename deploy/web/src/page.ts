// What the buttons read from the page: its id and its language.

/** Runs code that needs an optional browser feature. Returns undefined if the feature is missing or throws. */
export function optional<T>(use: () => T): T | undefined {
  try {
    return use();
  } catch {
    return undefined;
  }
}

/** Returns the decoded path of the canonical link, or else of the address. A path such as /100% stays as it is. */
export function pageId(): string {
  const canonical = optional(() => new URL(document.querySelector<HTMLLinkElement>('head > link[rel~=canonical i]')!.href));
  const path = (canonical ?? location).pathname;
  return optional(() => decodeURI(path)) ?? path;
}

/** Calls the listener when a single-page app changes the page's id or language. */
export function watchPage(listener: () => void) {
  const read = () => pageId() + document.documentElement.lang;
  let last = read();
  const check = () => {
    if (last === read()) return;
    last = read();
    listener();
  };
  addEventListener('popstate', check);
  optional(() => (globalThis as unknown as { navigation: EventTarget }).navigation.addEventListener('currententrychange', check));
  // Without the Navigation API, pushState sends no event. Most apps also change the title or the canonical link.
  optional(() => {
    const observer = new MutationObserver(check);
    observer.observe(document.documentElement, { attributeFilter: ['lang'] });
    observer.observe(document.head, { subtree: true, childList: true, characterData: true, attributeFilter: ['href'] });
  });
}

/** Returns the nearest lang attribute, also from outside a shadow tree. */
export function languageOf(element: Element): string {
  const root = element.getRootNode();
  return element.closest('[lang]')?.getAttribute('lang') ?? (root instanceof ShadowRoot ? languageOf(root.host) : '');
}

const formats = new Map<string, Intl.NumberFormat | undefined>();

/** Uses the reader's locale if the language is empty or malformed. */
export function formatCount(count: bigint, language: string, notation: 'standard' | 'compact'): string {
  const key = notation + language;
  const create = (locale?: string) => optional(() => new Intl.NumberFormat(locale, { notation, maximumFractionDigits: 1 }));
  if (!formats.has(key)) formats.set(key, create(language) ?? create());
  return formats.get(key)?.format(count) ?? String(count);
}
