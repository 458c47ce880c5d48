import { Fragment, h } from 'preact';
import { count } from './format';
import { useLoad } from './load';
import { Ranking, readTopVideos } from './overview';
import { Await, Card, Heading, IdLink } from './parts';
import { useReactionCount } from './user';
import { describe, readCounts } from './video';

/** Search looks an id up as a video, as a prefix of videos, and as a user. */
export function Search({ id }: { id: string }) {
  const counts = useLoad(() => readCounts(id));
  const top = useLoad(() => readTopVideos(id));
  const reactions = useReactionCount(id);

  const others = top.data?.mostLiked?.filter((video) => video.videoId !== id) ?? [];

  return (
    <>
      <Heading name="Search" id={id} />
      <div class="columns aside">
        <Card title="Videos" hint="The video with exactly this id, and the most liked videos whose ids start with it.">
          <Await loaded={counts}>{(tally) => <p class="match"><IdLink view="video" id={id} /> {describe(tally)}</p>}</Await>
          <Await loaded={top}>{() => others.length > 0 && <Ranking videos={others} by="likes" />}</Await>
        </Card>
        <Card title="User" hint="The user with exactly this id.">
          <Await loaded={reactions}>{(total) => <p class="match"><IdLink view="user" id={id} /> {count(total, 'reaction')}</p>}</Await>
        </Card>
      </div>
    </>
  );
}
