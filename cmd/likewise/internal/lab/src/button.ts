// The panel "The button": the states of <like-button>, and the HTML for the reader's own page.
import type { Setup } from './api';
import { $, $$, report, set, text } from './dom';

/** These buttons have no video, so they call no node and draw only their attributes. */
function showReaction(control: HTMLElement, reaction: string) {
  for (const kind of ['like', 'dislike']) {
    const change = Number(reaction === kind) - Number(control.getAttribute('reaction') === kind);
    set(control, { [`${kind}s`]: Number(control.getAttribute(`${kind}s`)) + change });
  }
  set(control, { reaction });
  if (control.getAttribute('state') === 'error') set(control, { state: 'ready' });
}

export function startButton({ regions }: Setup) {
  for (const control of $$('.states like-button')) {
    control.addEventListener('reaction', (event) => showReaction(control, (event as CustomEvent<string>).detail));
  }
  const snippet = `<script type="module" src="${regions[0].url}/likewise.js"></script>\n<like-button video-id="cat" visitors token-url=""></like-button>`;
  text($('#snippet'), snippet);
  $('#copy').onclick = () => navigator.clipboard.writeText(snippet).then(
    () => report('#button', 'Copied. Paste the lines into index.html, run “python3 -m http.server” in its folder, and open http://localhost:8000. Europe must be running.'),
    () => report('#button', 'The browser refused to copy. Select the two lines, and copy them by hand.'));
}
