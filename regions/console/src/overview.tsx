import { Fragment, h } from 'preact';
import { useState } from 'preact/hooks';
import { call, readStatus } from './api';
import { Chart } from './chart';
import { Feed, type Period, periods } from './feed';
import { digits, int, second, sentence } from './format';
import { useLoad } from './load';
import type { Change, TopVideo } from './messages';
import { Age, Await, Badge, Card, Choice, Empty, Heading, IdLink, Meter, ReactionLabel, submit, verbatim } from './parts';
import { revision } from './state';
import { Problems } from './system';

const rankings = {
  'Most liked': { list: 'mostLiked', by: 'likes' },
  'Most disliked': { list: 'mostDisliked', by: 'dislikes' },
} as const;

// The feed outlives the view, so that a short visit to another view keeps the chart.
let currentFeed: Feed | undefined;
let rankedRevision = 0;

async function pollFeed(): Promise<Feed> {
  currentFeed = await (currentFeed?.poll() ?? Feed.start());
  return currentFeed;
}

/** readTopVideos bypasses the node's cache once after each action, so that the lists show the action's effect. */
export function readTopVideos(prefix: string) {
  const fresh = rankedRevision !== revision.value;
  rankedRevision = revision.value;

  return call('ListTopVideos', { prefix, fresh });
}

export function Overview() {
  const [paused, setPaused] = useState(false);
  const [chosenPeriod, setPeriod] = useState<Period>();
  const status = useLoad(readStatus, { every: 15 * second });
  const feed = useLoad(pollFeed, { every: 2 * second, paused });

  const period = chosenPeriod ?? feed.data?.bestPeriod;
  const pause = <button class="btn small" aria-pressed={paused} onClick={() => setPaused(!paused)}>Pause</button>;

  return (
    <>
      <Heading name="Overview"><a class="btn" href="#/cleanup">Remove fake likes</a></Heading>
      <Problems report={status.data} />
      <Card title="Activity" tools={<Choice label="Period" options={periods} value={period} choose={setPeriod} />}>
        <Await loaded={feed}>{(data) => <Chart feed={data} period={period!} />}</Await>
      </Card>
      <div class="columns">
        <TopVideos />
        <Card title="Latest changes" tools={pause}>
          <Await loaded={feed}>{({ latest }) => <Changes changes={latest} />}</Await>
          {feed.data && !feed.error && (
            <footer>Newest first {paused ? <Badge>paused</Badge> : <Badge tone="good">live</Badge>}</footer>
          )}
        </Card>
      </div>
    </>
  );
}

function TopVideos() {
  const [ranking, setRanking] = useState<keyof typeof rankings>('Most liked');
  const [prefix, setPrefix] = useState('');
  const top = useLoad(() => readTopVideos(prefix), { key: prefix, every: 5 * second });

  const { list, by } = rankings[ranking];
  const advice = prefix ? 'Try a shorter prefix.' : `The videos with the most ${by} will appear here.`;

  return (
    <Card title="Top videos" tools={<Choice label="Ranking" options={rankings} value={ranking} choose={setRanking} />}>
      <Await loaded={top}>
        {(reply) => {
          if (reply.warning) return <Empty title="Too many videos to rank">{sentence(reply.warning)}</Empty>;
          if (!reply[list]?.length) return <Empty title={`No ${by} yet`}>{advice}</Empty>;
          return <Ranking videos={reply[list]} by={by} />;
        }}
      </Await>
      <footer>
        <form onSubmit={submit((fields) => setPrefix(fields.prefix))}>
          <input name="prefix" aria-label="Id prefix" placeholder="Filter by id prefix" enterkeyhint="search" {...verbatim} />
        </form>
        {top.data?.asOf && <span>As of <Age time={top.data.asOf} /></span>}
      </footer>
    </Card>
  );
}

export function Ranking({ videos, by }: { videos: TopVideo[]; by: 'likes' | 'dislikes' }) {
  function cell(video: TopVideo, column: typeof by) {
    if (column !== by) {
      return <td class="number soft">{digits(video[column])}</td>;
    }
    return <td class="number"><Meter share={int(video[by]) / int(videos[0][by])} /><b class="amount">{digits(video[by])}</b></td>;
  }

  return (
    <table class={by === 'likes' ? 'like' : 'dislike'}>
      <thead><tr><th>Video</th><th class="number">Likes</th><th class="number">Dislikes</th></tr></thead>
      <tbody>
        {videos.map((video) => (
          <tr key={video.videoId}>
            <td class="fill">
              <div class="line">
                <IdLink view="video" id={video.videoId} />
                {video.state === 'DISABLED' && <Badge tone="warn">disabled</Badge>}
              </div>
            </td>
            {cell(video, 'likes')}
            {cell(video, 'dislikes')}
          </tr>
        ))}
      </tbody>
    </table>
  );
}

function Changes({ changes }: { changes: Change[] }) {
  if (changes.length === 0) {
    return <Empty title="No recent changes">Click a like button on your site, and watch the like arrive.</Empty>;
  }

  return (
    <table>
      <thead><tr><th><span class="label">Change</span></th><th>Video</th><th>User</th><th class="number">When</th></tr></thead>
      <tbody>
        {changes.map((change) => (
          <tr key={change.id}>
            <td><ReactionLabel reaction={change.reaction} /></td>
            <td class="fill half"><IdLink view="video" id={change.videoId} /></td>
            <td class="fill half">
              <div class="line">
                <IdLink view="user" id={change.userId} />
                {change.cause !== 'USER' && <span class="wide"><Badge>by {change.cause.toLowerCase()}</Badge></span>}
              </div>
            </td>
            <td class="number soft"><Age time={change.time} /></td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}
