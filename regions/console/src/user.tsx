import { Fragment, h } from 'preact';
import { call, steps } from './api';
import { askToClear, Clears, preview } from './clears';
import { Confirm, MergeDialog } from './confirm';
import { count, date, sentence } from './format';
import { type Loaded, useLoad } from './load';
import { Await, Heading, Id } from './parts';
import { Reactions } from './reactions';
import { dialog } from './state';

export function User({ id }: { id: string }) {
  return (
    <>
      <Heading name="User" id={id}>
        <button class="btn" onClick={() => dialog.set(<Merge id={id} />)}>Merge</button>
        <button class="btn" onClick={() => askToClear({ userId: id })}>Clear</button>
        <button class="btn danger" onClick={() => dialog.set(<Erase id={id} />)}>Erase</button>
      </Heading>
      <div class="columns aside">
        <Reactions of="user" id={id} />
        <Clears userId={id} />
      </div>
    </>
  );
}

export function useReactionCount(userId: string): Loaded<number> {
  return useLoad(async (signal) => {
    const { reactions } = await preview({ userId }, signal);
    return reactions;
  });
}

function Merge({ id }: { id: string }) {
  const reactions = useReactionCount(id);
  const merge = (newUserId: string) => steps('MergeUsers', { oldUserId: id, newUserId });

  return <MergeDialog kind="user" id={id} reactions={reactions} merge={merge} />;
}

function Erase({ id }: { id: string }) {
  const reactions = useReactionCount(id);

  async function run() {
    const { idRetainedUntil, warning } = await call('EraseUser', { userId: id });

    let text = 'Erased the user.';
    if (idRetainedUntil) {
      text += ` The id stays in the database until ${date(idRetainedUntil)}.`;
    }
    if (warning) {
      text += ` ${sentence(warning)}`;
    }
    return text;
  }

  return (
    <Confirm title="Erase this user?" verb="Erase" ready={reactions.data !== undefined} run={run}>
      <p class="subject"><Id id={id} /></p>
      <Await loaded={reactions}>{(total) => <p>This removes <b>{count(total, 'reaction')}</b>, and later the user’s id.</p>}</Await>
      <p class="hint">You cannot undo an erasure. It is for users who ask you to delete their data. For a spammer, use “Clear”.</p>
    </Confirm>
  );
}
