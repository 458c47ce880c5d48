import { useEffect, useState } from 'preact/hooks';
import { sleep } from './api';
import { sentence } from './format';
import { revision } from './state';

/** Loaded is the state of a read. After a failed poll it has both the error and the earlier data. */
export interface Loaded<T> {
  data?: T;
  error?: string;
  retry(): void;
}

interface Options {
  /** key names what the read returns. A new key discards the data, and starts a new read. */
  key?: string | number;
  /** every is the pause between two polls, in milliseconds. A hidden tab does not poll. */
  every?: number;
  paused?: boolean;
}

/** useLoad reads data for a component, and reads the data again after each of the administrator's actions. */
export function useLoad<T>(read: (signal: AbortSignal) => Promise<T>, { key, every, paused }: Options = {}): Loaded<T> {
  const [result, setResult] = useState<{ key: Options['key']; data?: T; error?: string }>({ key });
  const [retries, setRetries] = useState(0);
  const actions = revision.use();

  async function readOnce(signal: AbortSignal) {
    try {
      const data = await read(signal);
      signal.throwIfAborted();
      setResult({ key, data });
    } catch (error) {
      if (!signal.aborted) {
        setResult((old) => ({ key, data: old.key === key ? old.data : undefined, error: sentence(error) }));
      }
    }
  }

  async function poll(signal: AbortSignal) {
    while (!signal.aborted) {
      await readOnce(signal);
      if (!every) {
        return;
      }

      await sleep(every);
      if (document.hidden) {
        await new Promise((resolve) => document.addEventListener('visibilitychange', resolve, { once: true }));
      }
    }
  }

  useEffect(() => {
    const controller = new AbortController();
    if (!paused) {
      poll(controller.signal);
    }
    return () => controller.abort();
  }, [key, paused, retries, actions]);

  function retry() {
    setResult({ key });
    setRetries(retries + 1);
  }

  return result.key === key ? { ...result, retry } : { retry };
}
