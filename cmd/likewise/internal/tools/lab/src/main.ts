import { call } from './api';
import { startClicks } from './clicks';
import { startCounts } from './counts';
import { $, $$, set, text } from './dom';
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
  set($('#buttons'), { href: setup.regions[0].url });
  startCounts(setup);
  startClicks();
  startHot();
  startRegions(setup);
  startRepair();
} else {
  text($('#offline'), `The Lab could not start: ${error}.`);
}
