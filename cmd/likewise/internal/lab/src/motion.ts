// All motion and polling wait for frame(), so the Pause button and a hidden tab stop both.
import { $, set } from './dom';

export const reducedMotion = matchMedia('(prefers-reduced-motion: reduce)');
let paused = false;

// Using any other control ends the pause, so that the control has a visible effect.
for (const type of ['click', 'change']) {
  document.addEventListener(type, ({ target }) => {
    if (!(target as Element).closest('button, like-button, input, select')) return;
    paused = target === $('#pause') && !paused;
    set($('#pause'), { 'aria-pressed': paused });
    set(document.documentElement, { '--motion': paused ? 'paused' : 'running' });
  }, true);
}

const delay = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

async function frame() {
  while (paused) await delay(100);
  await new Promise(requestAnimationFrame);
}

export async function sleep(ms: number) {
  await delay(ms);
  await frame();
}

/** Calls step with values that grow from 0 to 1. With reduced motion, the value jumps from 0.5 to 1. */
export async function animate(ms: number, step: (part: number) => void) {
  for (let passed = 0; passed < ms; ) {
    step(reducedMotion.matches ? 0.5 : passed / ms);
    const before = performance.now();
    await frame();
    passed += Math.min(200, performance.now() - before); // a pause does not count
  }
  step(1);
}

function isVisible(selector: string) {
  const { top, bottom } = $(selector).getBoundingClientRect();
  return top < innerHeight && bottom > 0;
}

export async function untilVisible(...selectors: string[]) {
  while (!selectors.some(isVisible)) await sleep(150);
}

/** Runs a task repeatedly while one of the elements is on the screen. */
export async function repeat(selectors: string[], interval: number, task: () => unknown) {
  for (;;) {
    await untilVisible(...selectors);
    await task();
    await sleep(interval);
  }
}
