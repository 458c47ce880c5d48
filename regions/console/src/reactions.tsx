import { h } from 'preact';
import { call } from './api';
import { askToClear } from './clears';
import type { ListedReaction } from './messages';
import { Age, Card, Empty, IdLink, Paged, ReactionLabel } from './parts';

/** Reactions lists the reactions of a video or of a user. */
export function Reactions({ of, id }: { of: 'video' | 'user'; id: string }) {
  function read(page: { pageSize: number; pageToken: string }) {
    return of === 'video' ? call('ListReactions', { videoId: id, ...page }) : call('ListUserReactions', { userId: id, ...page });
  }

  return (
    <Card title="Reactions" tools={<span class="hint">{of === 'video' ? 'In no particular order' : 'Newest first'}</span>}>
      <Paged read={read}>
        {({ reactions }) => !reactions?.length ? <Empty title="No reactions">If you expected some, check the id’s spelling.</Empty> : (
          <table>
            <thead>
              <tr>
                <th><span class="label">Reaction</span></th>
                <th>{of === 'video' ? 'User' : 'Video'}</th>
                <th class="number">When</th>
                {of === 'user' && <th><span class="hidden">Actions</span></th>}
              </tr>
            </thead>
            <tbody>{reactions.map((reaction) => <Row key={reaction.videoId + reaction.userId} of={of} {...reaction} />)}</tbody>
          </table>
        )}
      </Paged>
    </Card>
  );
}

function Row({ of, videoId, userId, reaction, updatedAt }: ListedReaction & { of: 'video' | 'user' }) {
  return (
    <tr>
      <td><ReactionLabel reaction={reaction} /></td>
      <td class="fill">{of === 'video' ? <IdLink view="user" id={userId} /> : <IdLink view="video" id={videoId} />}</td>
      <td class="number soft"><Age time={updatedAt} /></td>
      {of === 'user' && <td><button class="btn small" onClick={() => askToClear({ userId, videoId })}>Remove</button></td>}
    </tr>
  );
}
