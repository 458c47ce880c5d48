import { Fragment, h } from 'preact';
import { call, hasCode, steps } from './api';
import { Confirm, MergeDialog } from './confirm';
import { count, digits, int, second, sentence } from './format';
import { useLoad } from './load';
import type { Tally, VideoState } from './messages';
import { Age, Await, Badge, Card, Heading, Id } from './parts';
import { Reactions } from './reactions';
import { dialog, notice, revision } from './state';

const states = {
  ACTIVE: { tone: 'good', meaning: 'Users can react to this video.' },
  DISABLED: { tone: 'warn', meaning: 'Users see the counts, but cannot react or undo.' },
  DELETED: { tone: 'bad', meaning: 'Users see no counts, and cannot react. By default, the reactions are removed after seven days.' },
} as const;

export function describe(tally: Tally): string {
  return `${count(tally.likes, 'like')} and ${count(tally.dislikes, 'dislike')}`;
}

/** readCounts returns the newest counts that the node can read. */
export async function readCounts(videoId: string): Promise<Tally & { asOf: string }> {
  try {
    const { counts } = await call('GetCounts', { videoId, maxStaleness: '0s' });
    return counts;
  } catch (error) {
    if (hasCode(error, 'not_found', 'invalid_argument')) {
      // The video is deleted, or its id does not match the site's pattern.
      const { stored } = await call('VerifyVideo', { videoId });
      return { ...stored, asOf: new Date().toISOString() };
    }

    const { counts } = await call('GetCounts', { videoId });
    return counts;
  }
}

async function countReactions(videoId: string): Promise<number> {
  const { likes, dislikes } = await readCounts(videoId);
  return int(likes) + int(dislikes);
}

async function setState(videoId: string, state: VideoState): Promise<string> {
  await call('SetVideoState', { videoId, state });
  return `The video is now ${state.toLowerCase()}.`;
}

async function verify(videoId: string): Promise<string> {
  const { stored, recount, drifts } = await call('VerifyVideo', { videoId });
  if (drifts?.length) {
    throw new Error(`The counters hold ${describe(stored)}, but a recount finds ${describe(recount)}. Run “likewise reconcile”.`);
  }
  return `The counts are correct: a recount finds ${describe(recount)}.`;
}

/** announce shows the result of an action that needs no confirmation. */
async function announce(action: Promise<string>) {
  notice.set({ text: 'Working…' });

  try {
    notice.set({ text: await action });
  } catch (error) {
    notice.set({ text: sentence(error), failed: true });
  }

  revision.set(revision.value + 1);
}

export function Video({ id }: { id: string }) {
  const listed = useLoad(() => call('ListVideoStates', { videoId: id }));
  const state = listed.data?.videos[0].state;

  // The counts of a deleted video need a recount, which costs too much for a poll.
  const deleted = state === 'DELETED';
  const counts = useLoad(() => readCounts(id), { key: String(deleted), every: deleted ? undefined : 5 * second });

  return (
    <>
      <Heading name="Video" id={id} badge={state && <Badge tone={states[state].tone}>{state.toLowerCase()}</Badge>}>
        {state && <Actions id={id} state={state} />}
      </Heading>
      <div class="columns lead">
        <Card title="Counts" tools={counts.data && <span class="hint">As of <Age time={counts.data.asOf} /></span>}>
          <Await loaded={counts}>{(tally) => <Counts {...tally} />}</Await>
          <Await loaded={listed}>{() => <p class="hint">{states[state!].meaning}</p>}</Await>
        </Card>
        <Reactions of="video" id={id} />
      </div>
    </>
  );
}

function Counts({ likes, dislikes }: Tally) {
  return (
    <>
      <dl class="figures">
        <div class="like"><dt>Likes</dt><dd>{digits(likes)}</dd></div>
        <div class="dislike"><dt>Dislikes</dt><dd>{digits(dislikes)}</dd></div>
      </dl>
      <div class="split">
        <i class="like" style={{ flexGrow: int(likes) }} />
        <i class="dislike" style={{ flexGrow: int(dislikes) }} />
      </div>
    </>
  );
}

function Actions({ id, state }: { id: string; state: VideoState }) {
  return (
    <>
      <button class="btn" onClick={() => announce(verify(id))}>Verify</button>
      <button class="btn" onClick={() => dialog.set(<Merge id={id} />)}>Merge</button>
      {state === 'ACTIVE'
        ? <button class="btn" onClick={() => dialog.set(<StateDialog id={id} state="DISABLED" />)}>Disable</button>
        : <button class="btn" onClick={() => announce(setState(id, 'ACTIVE'))}>{state === 'DELETED' ? 'Restore' : 'Enable'}</button>}
      {state !== 'DELETED' && (
        <button class="btn danger" onClick={() => dialog.set(<StateDialog id={id} state="DELETED" />)}>Delete</button>
      )}
    </>
  );
}

const questions = {
  DISABLED: { verb: 'Disable', effect: 'freezes', remedy: 'You can enable the video again.' },
  DELETED: { verb: 'Delete', effect: 'deletes', remedy: 'Until then, you can restore the video.' },
};

function StateDialog({ id, state }: { id: string; state: keyof typeof questions }) {
  const reactions = useLoad(() => countReactions(id));
  const { verb, effect, remedy } = questions[state];

  return (
    <Confirm title={`${verb} this video?`} verb={verb} ready={reactions.data !== undefined} run={() => setState(id, state)}>
      <p class="subject"><Id id={id} /></p>
      <Await loaded={reactions}>{(total) => <p>This {effect} <b>{count(total, 'reaction')}</b>.</p>}</Await>
      <p class="hint">{states[state].meaning} {remedy}</p>
    </Confirm>
  );
}

function Merge({ id }: { id: string }) {
  const reactions = useLoad(() => countReactions(id));
  const merge = (newVideoId: string) => steps('MergeVideos', { oldVideoId: id, newVideoId });

  return <MergeDialog kind="video" id={id} reactions={reactions} merge={merge} />;
}
