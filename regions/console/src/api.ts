import type { Calls, Report } from './messages';
import { session, signOut } from './state';

type Method = keyof Calls;
type Reply<M extends Method> = Calls[M][1] & { continuationToken?: string };

const services: Partial<Record<Method, string>> = { GetCounts: 'ReactionService', ListChanges: 'ChangeService' };
const timeout = 60_000;
const stepAttempts = 4;

/** CallError is a failed call. Its code is a Connect error code, such as "not_found". */
export class CallError extends Error {
  constructor(readonly code: string, message: string) {
    super(message);
  }
}

export function hasCode(error: unknown, ...codes: string[]): boolean {
  return error instanceof CallError && codes.includes(error.code);
}

async function fetchJSON(path: string, options: RequestInit = {}) {
  let response: Response;
  let body;
  try {
    response = await fetch(`../${path}`, { ...options, signal: AbortSignal.timeout(timeout) });
    body = await response.json();
  } catch {
    throw new CallError('unavailable', 'The node does not answer. Check that it runs, and that your tunnel is open.');
  }

  if (!response.ok) {
    throw new CallError(body.code, body.message ?? `The node answered with status ${response.status}.`);
  }
  return body;
}

export function readStatus(): Promise<Report> {
  return fetchJSON('debug/status');
}

/** call sends one Connect request. It signs the administrator out if the node refuses the token. */
export async function call<M extends Method>(method: M, request: Calls[M][0]): Promise<Reply<M>> {
  const { token } = session.value;

  const headers: Record<string, string> = { 'Content-Type': 'application/json', Authorization: `Bearer ${token}` };
  if (method === 'VerifyVideo' || method === 'EraseUser') {
    headers['Connect-Timeout-Ms'] = String(timeout); // these calls have no steps, and can exceed the default deadline
  }

  try {
    const service = services[method] ?? 'AdminService';
    return await fetchJSON(`likewise.v1.${service}/${method}`, { method: 'POST', headers, body: JSON.stringify(request) });
  } catch (error) {
    // A token without the scope likewise:changes still serves for every other call.
    const refused = hasCode(error, 'unauthenticated') || (hasCode(error, 'permission_denied') && method !== 'ListChanges');
    if (refused && token === session.value.token) {
      signOut((error as Error).message);
    }
    throw error;
  }
}

/** steps yields the reply to each step of a stepwise call. */
export async function* steps<M extends Method>(method: M, request: Calls[M][0], signal?: AbortSignal): AsyncGenerator<Reply<M>> {
  let continuationToken: string | undefined;
  do {
    signal?.throwIfAborted();

    const reply: Reply<M> = await callWithRetries(method, { ...request, continuationToken });
    continuationToken = reply.continuationToken;
    yield reply;
  } while (continuationToken);
}

async function callWithRetries<M extends Method>(method: M, request: Calls[M][0]): Promise<Reply<M>> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await call(method, request);
    } catch (error) {
      if (attempt === stepAttempts || !hasCode(error, 'unavailable', 'deadline_exceeded', 'resource_exhausted')) {
        throw error;
      }
    }

    await sleep(attempt * 500);
  }
}

export function sleep(milliseconds: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, milliseconds));
}
