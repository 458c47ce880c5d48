// A clear removes the selected reactions, and can be undone until its deadline.

import { Fragment, h } from 'preact';
import { steps } from './api';
import { Confirm } from './confirm';
import { count, date, digits, int, timeRange } from './format';
import { useLoad } from './load';
import type { Clear, Selection } from './messages';
import { Age, Await, Card, Empty, Id, Meter } from './parts';
import { dialog } from './state';

const shownVideos = 6;
// ListClears stops counting a clear's reactions at this number.
const countLimit = 10_000;

/** preview counts the selected reactions. The most affected videos come first. */
export async function preview(selection: Selection, signal: AbortSignal) {
  let reactions = 0;
  const videos = new Map<string, number>();

  for await (const step of steps('PreviewClear', { selection }, signal)) {
    reactions += int(step.reactions);
    for (const video of step.videos ?? []) {
      videos.set(video.videoId, int(videos.get(video.videoId)) + int(video.reactions));
    }
  }

  return { reactions, videos: [...videos].sort((a, b) => b[1] - a[1]) };
}

function Selected({ selection = {} }: { selection?: Selection }) {
  const { userId, videoId, userPrefix, startTime, endTime, unmatchedVideos } = selection;

  if (unmatchedVideos) return <>Reactions to videos with invented ids</>;
  if (userPrefix) return <>Reactions of <b><Id id={userPrefix} />…</b> <span class="range">{timeRange(startTime!, endTime!)}</span></>;
  if (userId && videoId) return <>The reaction of <b><Id id={userId} /></b> to <b><Id id={videoId} /></b></>;
  if (userId) return <>All reactions of <b><Id id={userId} /></b></>;
  return <>Reactions of one user</>;
}

export function askToClear(selection: Selection) {
  dialog.set(<ClearDialog selection={selection} />);
}

function ClearDialog({ selection }: { selection: Selection }) {
  const affected = useLoad((signal) => preview(selection, signal));
  const single = Boolean(selection.videoId);

  return (
    <Confirm
      title={single ? 'Remove this reaction?' : 'Clear these reactions?'}
      verb={single ? 'Remove' : 'Clear'}
      ready={Boolean(affected.data?.reactions)}
      run={(progress) => runClear(selection, progress)}
    >
      <p class="subject"><Selected selection={selection} /></p>
      <Await loaded={affected}>
        {({ reactions, videos }) => reactions === 0 ? <Empty title="Nothing to clear">No reaction matches.</Empty> : (
          <>
            <p>This removes <b>{count(reactions, 'reaction')}</b> from {count(videos.length, 'video')}.</p>
            {!single && <AffectedVideos videos={videos} />}
            <p class="hint">
              {selection.userPrefix && 'Earlier and later reactions stay. '}
              You can undo this under “Clears”, by default for a day.
            </p>
          </>
        )}
      </Await>
    </Confirm>
  );
}

function AffectedVideos({ videos }: { videos: [id: string, reactions: number][] }) {
  const [, most] = videos[0];

  return (
    <table>
      <thead><tr><th>Most affected videos</th><th class="number" colSpan={2}>Reactions</th></tr></thead>
      <tbody>
        {videos.slice(0, shownVideos).map(([id, reactions]) => (
          <tr>
            <td class="fill"><span class="id"><Id id={id} /></span></td>
            <td>{most > 1 && <Meter share={reactions / most} />}</td>
            <td class="number">{digits(reactions)}</td>
          </tr>
        ))}
        {videos.length > shownVideos && <tr><td class="soft" colSpan={3}>and {digits(videos.length - shownVideos)} more</td></tr>}
      </tbody>
    </table>
  );
}

async function runClear(selection: Selection, progress: (reactions: number) => void): Promise<string> {
  let removed = 0;
  let left = 0;
  let deadline = '';
  for await (const step of steps('ClearReactions', { selection })) {
    removed += int(step.removed);
    left += int(step.left);
    deadline = step.undoDeadline;
    progress(removed);
  }

  let text = `Removed ${count(removed, 'reaction')}.`;
  if (left > 0) {
    text += ` Kept ${count(left, 'reaction')} that changed meanwhile.`;
  }
  if (removed > 0) {
    text += ` You can undo this until ${date(deadline)}.`;
  }
  return text;
}

function size(clear: Clear): string {
  return int(clear.reactions) < countLimit ? count(clear.reactions, 'reaction') : `${digits(countLimit)} or more reactions`;
}

function UndoDialog({ clear, userId }: { clear: Clear; userId?: string }) {
  async function run(progress: (reactions: number) => void) {
    let restored = 0;
    let skipped = 0;
    for await (const step of steps('UndoClear', { clearId: clear.clearId, userId })) {
      restored += int(step.restored);
      skipped += int(step.skipped);
      progress(restored);
    }

    const text = `Restored ${count(restored, 'reaction')}.`;
    return skipped > 0 ? `${text} Skipped ${digits(skipped)}.` : text;
  }

  return (
    <Confirm title="Undo this clear?" verb="Undo" ready harmless run={run}>
      <p class="subject"><Selected selection={clear.selection} /></p>
      <p>This restores <b>{size(clear)}</b>{userId && <>, only for <b><Id id={userId} /></b></>}.</p>
      <p class="hint">The undo skips erased users, deleted videos, and reactions that their users have changed since.</p>
    </Confirm>
  );
}

/** Clears lists the clears that can be undone. With userId, the list and the undo cover only that user. */
export function Clears({ userId }: { userId?: string }) {
  const loaded = useLoad(async (signal) => {
    const clears: Clear[] = [];
    for await (const step of steps('ListClears', { userId }, signal)) {
      clears.push(...step.clears ?? []);
    }
    return clears;
  });

  return (
    <Card title="Clears">
      <Await loaded={loaded}>
        {(clears) => clears.length === 0 ? <Empty title="Nothing to undo">A clear stays here while you can undo it.</Empty> : (
          <ul class="items">
            {clears.map((clear) => (
              <li key={clear.clearId}>
                <div>
                  <p><Selected selection={clear.selection} /></p>
                  <p class="hint">{size(clear)}, cleared by <Id id={clear.actor} /> <Age time={clear.time} /></p>
                  <p class="hint">Can be undone until {date(clear.undoDeadline)}</p>
                </div>
                <button class="btn small" onClick={() => dialog.set(<UndoDialog clear={clear} userId={userId} />)}>Undo</button>
              </li>
            ))}
          </ul>
        )}
      </Await>
    </Card>
  );
}
