// The calls of the Lab's server. The Go files of the panels document the fields.
import { $, text } from './dom';

export interface Region { id: string; url: string; nodes: string[]; users: { name: string; reaction: string }[] }
export interface Setup { regions: Region[]; primary: string; homes: string[] }
export interface Counts { likes: number; dislikes: number; asOf: number; now: number }
export interface Click { user: string; reaction: string; key: string }
export interface Hop { node: string; start: number; end: number; failure: string }
export interface Write { slot: number; calls: (Hop & { hops: Hop[] })[]; committedAt: number; counts: Counts | null }
export interface Fault { region: string; kind: string }
export interface Effect { blind: number; liked: boolean; read: number }
export interface Counters { blind: number; toggle: number; readwrite: number; likewise: number; users: number; effects: Effect[] }
export interface Measurement { perSecond: number; wait: number }
export interface RepairRecord { time: string; actor: string; cause: string; stored: { likes: number }; recount: { likes: number } }
export interface Repair { stored: number; rows: { likes: number; dislikes: number }; records: RepairRecord[] | null }

interface Calls {
  setup: [object, Setup];
  counts: [{ region: string }, Counts];
  react: [Click & { region: string; video: string; failover?: boolean }, Write];
  clicks: [{ video: string; groups: Click[][] }, Counters];
  measure: [{ design: string; clients: number; share: number }, Measurement];
  routes: [{ region: string }, { fault: Fault | null; node: string; slots: string[] | null }];
  fault: [Partial<Fault>, object];
  repair: [{ action: string }, Repair];
}

/** Never throws: the result has either a reply or an error. */
export async function call<K extends keyof Calls>(name: K, request: Calls[K][0]): Promise<{ reply?: Calls[K][1]; error?: string }> {
  try {
    const headers = { 'Lab-Token': $<HTMLMetaElement>('meta[name=token]').content };
    const response = await fetch(`/api/${name}`, { method: 'POST', headers, body: JSON.stringify(request) });
    const error = response.ok ? '' : (await response.text()).trim();
    text($('#offline'), error && `Refused: ${error}.`);
    return error ? { error } : await response.json();
  } catch {
    text($('#offline'), 'This demo has stopped. Start it with “make demo”, then reload the page.');
    return { error: 'the demo has stopped' };
  }
}

export const newID = () => crypto.randomUUID();
export const regionName = (id: string) => ({ eu: 'Europe', us: 'America', ap: 'Asia' })[id] ?? id;
