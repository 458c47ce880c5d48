// The fixed example at the top: one like, whose reply is lost.
import { $, $$, text } from './dom';
import { sleep } from './motion';

function draw(users: number, blind: number, sentence: string) {
  for (const [equation, likes] of [[$('.equation.blind'), blind], [$('.equation.likewise'), users]] as const) {
    $$('.num', equation).forEach((node, i) => text(node, String([likes, users][i])));
    $$('small', equation).forEach((node, i) => text(node, ['like', 'user'][i] + ([likes, users][i] === 1 ? '' : 's')));
    equation.classList.toggle('differs', likes !== users);
  }
  text($('#first-caption'), sentence);
}

export function startIntro() {
  let users = 0;
  let running = false;
  const runExample = async () => {
    if (running) return;
    running = true;
    users = (users % 4) + 1; // the numbers keep one digit
    draw(users, 2 * users - 1, 'A user likes the video. The like is stored, but the reply is lost.');
    await sleep(2200);
    draw(users, 2 * users - 1, 'So the page sends the like again.');
    await sleep(1200);
    draw(users, 2 * users, 'A reply was lost, so one like was sent twice. Only Likewise counted it once.');
    running = false;
  };
  $('#first').onclick = runExample;
  runExample();
}
