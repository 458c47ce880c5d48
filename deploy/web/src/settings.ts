// The settings of all buttons, and the choice of a button's node and token.
// An attacker may write a <like-button> into a comment, so attributes are less trusted than configure().
import type { Options, Settings } from '../likewise';
import { userOf } from './claims';
import { Client } from './client';

/** The buttons that share a client. */
interface Group {
  /** Names the node and the source of tokens. A renewal of the attribute `token` keeps the key. */
  key: string;
  /** The attribute `token`. Any forged token can name the same user, so only buttons with equal tokens share a client. */
  token?: string;
  client: Client;
  buttons: Set<Element>;
}

export const settings: Settings = {};
const groups = new Set<Group>();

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

function tokenOptions(button: Element, url: string): [key: string, options?: Partial<Options>, token?: string] {
  if (!siteNodes().includes(url)) return ['none'];
  // The client outlives a later configure(), which may replace the function or the site's node.
  if (settings.token) return ['function', { token: () => (siteNodes().includes(url) ? settings.token?.() : undefined) }];
  if (settings.tokenUrl !== undefined) return [`url ${settings.tokenUrl}`, { tokenUrl: settings.tokenUrl }];
  const token = button.getAttribute('token');
  if (token !== null) return [`token ${userOf(token)}`, {}, token];
  const attribute = button.getAttribute('token-url') ?? '/like-token';
  const tokenUrl = attribute && sameOriginUrl(attribute);
  return [`url ${tokenUrl}`, { tokenUrl }];
}

/** React 18 writes a false property as the attribute value "false". */
export const hasFlag = (button: Element, name: string) => (button.getAttribute(name) ?? 'false') !== 'false';

/** Returns one client for all buttons with the same node and token. Throws if a URL is invalid. */
export function clientFor(button: Element, id: string): Client {
  const apiUrl = button.getAttribute('api-url');
  const url = apiUrl === null ? siteNodes()[0] : nodeUrl(apiUrl);
  if (!url) throw new TypeError("the node's address must be an HTTP(S) URL: check api-url, or call configure({ url })");

  const [source, options, token] = tokenOptions(button, url);
  const visitors = button.hasAttribute('visitors') ? hasFlag(button, 'visitors') : !!settings.visitors;
  const key = JSON.stringify([url, source, visitors]);
  const candidates = [...groups].filter((group) => group.key === key);
  const previous = candidates.find((group) => group.buttons.has(button));
  let group = candidates.find((group) => group.token === token);

  // If all buttons of a group have the renewed token, the group keeps its client.
  if (!group && previous && [...previous.buttons].every((member) => member.getAttribute('token') === token)) {
    group = previous;
    group.token = token;
    group.client.refresh();
    group.client.prepare();
  }

  // Only one client can keep clicks in order, so a button stays in its group until its click is sent.
  if (previous && (previous === group || previous.client.video(id).hasClickToSend)) return previous.client;

  group ??= addGroup(key, { url, visitors, ...options }, token);
  if (previous) group.client.video(id).inherit(previous.client.video(id));

  leaveGroup(button);
  group.buttons.add(button);
  return group.client;
}

function addGroup(key: string, options: Options, token?: string): Group {
  if (token) options.token = () => group.token;

  const group: Group = { key, token, client: new Client(options), buttons: new Set() };
  groups.add(group);
  return group;
}

export function leaveGroup(button: Element) {
  for (const group of groups) group.buttons.delete(button);
}

export function closeUnusedClients() {
  for (const group of groups) {
    if (group.buttons.size || group.client.inUse) continue;

    group.client.close();
    groups.delete(group);
  }
}

export function refresh() {
  for (const group of groups) group.client.refresh();
}
