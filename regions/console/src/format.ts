import type { Int64 } from './messages';

export const second = 1000;
export const minute = 60 * second;
export const hour = 60 * minute;
export const day = 24 * hour;

const numbers = new Intl.NumberFormat('en');
const clock = { hour: '2-digit', minute: '2-digit', hourCycle: 'h23' } as const;

export const toMinutes = new Intl.DateTimeFormat('en', { month: 'short', day: 'numeric', ...clock });
export const toSeconds = new Intl.DateTimeFormat('en', { month: 'short', day: 'numeric', ...clock, second: '2-digit' });
const toDays = new Intl.DateTimeFormat('en', { dateStyle: 'medium' });

export function int(value: Int64 | number): number {
  return Number(value ?? 0);
}

export function digits(value: Int64 | number): string {
  return numbers.format(int(value));
}

/** count returns a text such as "1 like" or "1,200 likes". */
export function count(value: Int64 | number, noun: string): string {
  return `${digits(value)} ${noun}${int(value) === 1 ? '' : 's'}`;
}

export function date(time: string): string {
  return toMinutes.format(new Date(time));
}

export function timeRange(start: string, end: string): string {
  return toSeconds.formatRange(new Date(start), new Date(end));
}

export function age(time: string): string {
  const elapsed = Date.now() - Date.parse(time);

  if (elapsed < second) return 'just now';
  if (elapsed < minute) return `${Math.floor(elapsed / second)} s ago`;
  if (elapsed < hour) return `${Math.floor(elapsed / minute)} min ago`;
  if (elapsed < day) return `${Math.floor(elapsed / hour)} h ago`;
  return toDays.format(new Date(time));
}

/** sentence gives an error or a node's message a capital letter and a full stop. */
export function sentence(message: unknown): string {
  const text = message instanceof Error ? message.message : String(message);
  const capitalized = text.replace(/^[a-z](?=[a-z]* )/, (letter) => letter.toUpperCase());
  return capitalized.endsWith('.') ? capitalized : `${capitalized}.`;
}
