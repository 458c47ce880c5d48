import { type ComponentChildren, Fragment, h } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { hasCode } from './api';
import { count, int, sentence } from './format';
import type { Loaded } from './load';
import type { Merged } from './messages';
import { Await, Id, submit, verbatim } from './parts';
import { dialog, notice, revision } from './state';

interface Props {
  title: string;
  verb: string;
  /** ready is true when the dialog shows what the action will change. */
  ready: boolean;
  harmless?: boolean;
  /** run does the action, and returns the text of its result. It reports the number of reactions handled so far. */
  run(progress: (reactions: number) => void): Promise<string>;
  children: ComponentChildren;
}

/** Confirm is the dialog that asks once before an action. */
export function Confirm({ title, verb, ready, harmless, run, children }: Props) {
  const element = useRef<HTMLDialogElement>(null);
  const [progress, setProgress] = useState<number>();
  const [failure, setFailure] = useState('');
  const running = progress !== undefined;

  useLayoutEffect(() => element.current!.showModal(), []);

  function close() {
    if (element.current) {
      element.current.close(); // returns the focus to the button that opened the dialog
      dialog.set(null);
    }
  }

  function cancel(event: Event) {
    event.preventDefault();
    if (!running) {
      close();
    }
  }

  function fail(error: unknown) {
    let text = sentence(error);
    if (hasCode(error, 'unavailable', 'deadline_exceeded', 'resource_exhausted', 'unauthenticated')) {
      text += ' The action may be partly done. It is safe to repeat.';
    }

    // The action continues if the administrator leaves the view, so the dialog may be gone.
    if (!element.current) {
      notice.set({ text, failed: true });
    }
    setFailure(text);
    setProgress(undefined);
  }

  async function confirm() {
    notice.set(null);
    setFailure('');
    setProgress(0);

    try {
      const text = await run(setProgress);
      close();
      notice.set({ text });
    } catch (error) {
      fail(error);
    }

    revision.set(revision.value + 1);
  }

  return (
    <dialog ref={element} aria-labelledby="question" onCancel={cancel} onClose={close}>
      <form onSubmit={submit(confirm)}>
        <h2 id="question">{title}</h2>
        {children}
        {failure && <p class="failure" role="alert">{failure}</p>}
        <footer>
          <span aria-live="polite">{running && (progress ? `${count(progress, 'reaction')} so far…` : 'Working…')}</span>
          <div class="actions">
            <button class="btn" type="button" disabled={running} onClick={close}>Cancel</button>
            <button class={harmless ? 'btn main' : 'btn main danger'} disabled={!ready || running}>{verb}</button>
          </div>
        </footer>
      </form>
    </dialog>
  );
}

/** MergeDialog asks for the id to which the reactions of a video or user move. */
export function MergeDialog({ kind, id, reactions, merge }: {
  kind: 'video' | 'user';
  id: string;
  reactions: Loaded<number>;
  merge(newId: string): AsyncIterable<Merged>;
}) {
  const [newId, setNewId] = useState('');

  async function run(progress: (reactions: number) => void) {
    const sum = { added: 0, removed: 0, left: 0 };
    for await (const step of merge(newId)) {
      sum.added += int(step.added);
      sum.removed += int(step.removed);
      sum.left += int(step.left);
      progress(sum.removed);
    }

    let text = `Moved ${count(sum.added, 'reaction')}.`;
    if (sum.removed > sum.added) {
      text += ` Dropped ${count(sum.removed - sum.added, 'duplicate')}.`;
    }
    if (sum.left > 0) {
      text += ` The old ${kind} still has ${count(sum.left, 'reaction')}, which changed meanwhile or had an undo under the new id.`;
    }
    return text;
  }

  const target = newId ? <b><Id id={newId} /></b> : <>the new id</>;
  const overlap = kind === 'video' ? 'a user reacted to both videos' : 'both users reacted to a video';

  return (
    <Confirm title={`Merge into another ${kind}?`} verb="Merge" ready={reactions.data !== undefined && newId !== ''} run={run}>
      <p class="subject"><Id id={id} /></p>
      <label class="field">New id <input {...verbatim} value={newId} onInput={(event) => setNewId(event.currentTarget.value)} /></label>
      <Await loaded={reactions}>{(total) => <p>This moves <b>{count(total, 'reaction')}</b> to {target}.</p>}</Await>
      <p class="hint">If {overlap}, the new {kind} keeps its reaction. You cannot undo a merge.</p>
    </Confirm>
  );
}
