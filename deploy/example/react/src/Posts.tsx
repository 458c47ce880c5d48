import { useVideo } from './likes';

const posts = [
  { id: '/posts/night-train/', title: 'The night train to Narvik' },
  { id: '/posts/camp-bread/', title: 'Bread on a camp stove' },
  { id: '/posts/instant-coffee/', title: 'In praise of instant coffee' },
];

export function Posts() {
  return posts.map(({ id, title }) => (
    <article key={id}>
      <h2>{title}</h2>
      <like-button video-id={id} />
      <Star id={`${id}:star`} />
    </article>
  ));
}

/** A button with the app's own design. A star is a like of a separate id. */
function Star({ id }: { id: string }) {
  const [{ reaction, state, counts }, video] = useVideo(id);
  const starred = reaction === 'like';
  return (
    <button aria-pressed={starred} disabled={state === 'disabled'} onClick={() => video.set(starred ? 'none' : 'like')}>
      {starred ? '★' : '☆'} Star {counts?.likes}
    </button>
  );
}
