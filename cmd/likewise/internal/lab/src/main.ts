import { call } from './api';
import { startButton } from './button';
import { startClicks } from './clicks';
import { startCounts } from './counts';
import { $, $$, text } from './dom';
import { startHot } from './hot';
import { startIntro } from './intro';
import { startRegions } from './regions';
import { startRepair } from './repair';

const navigation = new IntersectionObserver((entries) => {
  for (const { target, isIntersecting } of entries) $(`nav a[href="#${target.id}"]`).ariaCurrent = isIntersecting ? 'true' : null;
}, { rootMargin: '-40% 0px -60%' });
$$('.panel').forEach((panel) => navigation.observe(panel));

startIntro();
const { reply: setup, error } = await call('setup', {});
if (setup) {
  startCounts(setup);
  startClicks();
  startHot();
  startRegions(setup);
  startRepair();
  startButton(setup);
} else {
  text($('#offline'), `The Lab could not start: ${error}.`);
}
