// Requests, errors and backoff.

const requestTimeout = 15_000;
const maxBackoff = 60_000;

/** A reply with an error status. */
export class StatusError extends Error {
  constructor(readonly status: number, message: string, readonly retryAfter = 0) {
    super(message);
  }
}

/** Returns 0 for an error without a reply. */
export const statusOf = (error: unknown) => (error instanceof StatusError ? error.status : 0);

export const isTemporary = (error: unknown) => [0, 408, 429].includes(statusOf(error)) || statusOf(error) >= 500;

/** Returns the milliseconds to wait after the given number of failures in a row. */
export function backoff(failures: number, error?: unknown): number {
  const requested = error instanceof StatusError ? error.retryAfter : 0;
  return Math.min(requested + 250 * 2 ** failures, maxBackoff) + Math.random() * 500;
}

export const sleep = (milliseconds: number) => new Promise((resolve) => setTimeout(resolve, milliseconds));

export function randomId(): string {
  try {
    return crypto.getRandomValues(new Uint32Array(4)).join('-'); // crypto.randomUUID is missing on pages without HTTPS
  } catch {
    return `${Math.random()}-${Math.random()}`;
  }
}

/** Rejects when the signal aborts, also if the promise never settles. */
export function abortable<T>(promise: Promise<T>, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const abort = () => reject(new Error('no reply in time'));
    if (signal.aborted) abort();
    signal.addEventListener('abort', abort);
    void promise.then(resolve, reject).finally(() => signal.removeEventListener('abort', abort));
  });
}

/** Aborts the call after the request timeout, or when the outer signal aborts. */
export async function withTimeout<T>(call: (signal: AbortSignal) => Promise<T>, outer?: AbortSignal | null): Promise<T> {
  const controller = new AbortController();
  const abort = () => controller.abort();
  const timer = setTimeout(abort, requestTimeout);
  if (outer?.aborted) abort();
  outer?.addEventListener('abort', abort);
  try {
    return await abortable(call(controller.signal), controller.signal);
  } finally {
    clearTimeout(timer);
    outer?.removeEventListener('abort', abort);
  }
}

/** Like fetch, but throws a StatusError unless the status is 2xx. */
export async function open(url: string, init: RequestInit): Promise<Response> {
  const response = await fetch(url, init);
  if (response.ok) return response;
  const problem = await response.json().catch(() => null);
  const retryAfter = Number(response.headers.get('Retry-After')) * 1000 || 0;
  throw new StatusError(response.status, problem?.detail ?? `HTTP status ${response.status}`, retryAfter);
}

/** Returns the body of the reply. */
export function request(url: string, init?: RequestInit): Promise<string> {
  return withTimeout(async (signal) => (await open(url, { ...init, signal })).text(), init?.signal);
}

/** Call it only after a failure: a browser that reports "offline" can still reach a node on loopback. */
export const isOffline = () => globalThis.navigator?.onLine === false;

export const untilOnline = () => new Promise((resolve) => addEventListener('online', resolve, { once: true }));
