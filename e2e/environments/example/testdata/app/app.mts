// An application that has installed the npm tarball.
import { Client } from 'likewise-client';

const video = new Client({ url: 'http://127.0.0.1:1' }).video('cat');
console.log(video.view.reaction);

export function neverCalled(): number | undefined {
  // @ts-expect-error "love" is no reaction
  video.set('love');
  document.querySelector('like-button')?.addEventListener('reaction', (event) => video.set(event.detail));
  return video.view.counts?.likes;
}
