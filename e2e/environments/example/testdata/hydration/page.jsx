// The server renders this page, and the browser hydrates it.
export function Page({ counts }) {
  return counts.map(([id, { likes, dislikes }]) => <like-button key={id} video-id={id} likes={likes} dislikes={dislikes} />);
}
