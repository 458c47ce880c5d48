// What the buttons read from the page: its id and its language.

// A change of this list changes the ids of existing pages. The README has a copy.
const trackingParameter = /^(utm_\w+|fbclid|gclid|gbraid|wbraid|msclkid|mc_cid|mc_eid|_ga|_gl)(=|$)/;
// A site's root or a script usually serves many pages.
const sharedPath = /^\/$|^[^?]*(\/index\.html?|\.(php|aspx?|jsp|cgi|cfm|pl))$/i;
const fragmentRoute = /^#(!|[\w-]*\/)/;
// A link with an empty href or only a fragment would copy the query of the address.
const canonicalLink = 'head > link[rel~=canonical i]:not([href=""],[href^="#"])';

const warnings = new Set<string>();

export function warnOnce(message: string) {
  if (!warnings.has(message)) console.warn(`likewise: ${message}`);
  warnings.add(message);
}

/** Runs code that needs an optional browser feature. Returns undefined if the feature is missing or throws. */
export function optional<T>(use: () => T): T | undefined {
  try {
    return use();
  } catch {
    return undefined;
  }
}

/** Text that is not valid UTF-8 in percent-encoding, such as /100%, stays as it is. */
const decode = (text: string) => optional(() => decodeURI(text)) ?? text;

/** Returns the sorted query without tracking parameters. URLSearchParams would give different Latin-1 values the same text. */
function queryOf(url: URL | Location): string {
  const parameters = url.search.slice(1).split('&').filter((parameter) => parameter && !trackingParameter.test(parameter));
  const query = parameters.map(decode).sort().join('&');
  return query && `?${query}`;
}

/** Takes a query only from the canonical link, because strangers can append parameters to the address. */
function readPageId(): string {
  const canonical = optional(() => new URL(document.querySelector<HTMLLinkElement>(canonicalLink)!.href));
  return canonical ? decode(canonical.pathname) + queryOf(canonical) : decode(location.pathname);
}

/** Returns the id for the attribute `page`. Warns if the address seems to have a route that the id lacks. */
export function pageId(): string {
  const id = readPageId();

  const advice = `several pages may share the id "${id}": set video-id`;
  if (fragmentRoute.test(location.hash)) {
    warnOnce(advice);
  } else if (sharedPath.test(id) && !sharedPath.test(location.pathname + queryOf(location))) {
    warnOnce(`${advice}, or give each page its own <link rel="canonical">`);
  }

  return id;
}

/** Calls the listener when a single-page app changes the page's id, address or language. */
export function watchPage(listener: () => void) {
  const read = () => readPageId() + location.href + document.documentElement.lang;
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
