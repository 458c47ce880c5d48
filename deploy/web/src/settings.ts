// The settings of all buttons, and the choice of a button's node and token.
// An attacker may write a <like-button> into a comment, so attributes are less trusted than configure().
import type { Options, Settings } from '../likewise';
import { Client } from './client';

export const settings: Settings = {};
const clients = new Map<string, Client>();

/** Returns the absolute URL without user name, query, fragment and last slash. Returns '' unless the URL is HTTP(S). */
function nodeUrl(url: string, base = location.href): string {
  try {
    const { protocol, origin, pathname } = new URL(url, base);
    return /^https?:$/.test(protocol) ? origin + pathname.replace(/\/+$/, '') : '';
  } catch {
    return '';
  }
}

/** Lists the URLs that may get a token, with the default first. Other paths of the script's origin may belong to its users. */
function siteNodes(): string[] {
  if (settings.url !== undefined) return [nodeUrl(settings.url)];
  return ['.', '/'].map((path) => nodeUrl(path, import.meta.url ?? '')); // a bundler may remove import.meta.url
}

/** Returns the absolute URL, or undefined if the URL has another origin than the page. */
function sameOriginUrl(url: string): string | undefined {
  const { protocol, host, href } = new URL(url, location.href);
  if (protocol === location.protocol && host === location.host) return href;
  console.warn(`likewise: token-url "${url}" has another origin: set it with configure({ tokenUrl })`);
}

function tokenOptions(button: Element, url: string): [key: string, options?: Partial<Options>] {
  if (!siteNodes().includes(url)) return ['none'];
  // The client outlives a later configure(), which may replace the function or the site's node.
  if (settings.token) return ['function', { token: () => (siteNodes().includes(url) ? settings.token?.() : undefined) }];
  if (settings.tokenUrl !== undefined) return [`url ${settings.tokenUrl}`, { tokenUrl: settings.tokenUrl }];
  const token = button.getAttribute('token');
  if (token !== null) return [`token ${token}`, { token: () => token }];
  const attribute = button.getAttribute('token-url') ?? '/like-token';
  const tokenUrl = attribute && sameOriginUrl(attribute);
  return [`url ${tokenUrl}`, { tokenUrl }];
}

/** React 18 writes a false property as the attribute value "false". */
export const hasFlag = (button: Element, name: string) => (button.getAttribute(name) ?? 'false') !== 'false';

/** Returns one client for all buttons with the same node and token. Throws if a URL is invalid. */
export function clientFor(button: Element): Client {
  const apiUrl = button.getAttribute('api-url');
  const url = apiUrl === null ? siteNodes()[0] : nodeUrl(apiUrl);
  if (!url) throw new TypeError("the node's address must be an HTTP(S) URL: check api-url, or call configure({ url })");
  const [source, options] = tokenOptions(button, url);
  const visitors = button.hasAttribute('visitors') ? hasFlag(button, 'visitors') : !!settings.visitors;
  const key = JSON.stringify([url, source, visitors]);
  if (!clients.has(key)) clients.set(key, new Client({ url, visitors, ...options }));
  return clients.get(key)!;
}

export function refresh() {
  for (const client of clients.values()) client.refresh();
}
