export const $ = <T extends Element = HTMLElement>(selector: string, root: ParentNode = document) => root.querySelector<T>(selector)!;
export const $$ = (selector: string, root: ParentNode = document) => [...root.querySelectorAll<HTMLElement>(selector)];

/** Creates an element from a tag with classes, such as "div.lane.blind". */
export function h(spec: string, ...children: (Node | string)[]) {
  const [tag, ...classes] = spec.split('.');
  const node = document.createElement(tag);
  node.classList.add(...classes);
  node.append(...children);
  return node;
}

/** Sets attributes, and CSS variables for names that begin with "--". */
export function set<T extends HTMLElement | SVGElement>(node: T, values: Record<string, string | number | boolean>) {
  for (const [name, value] of Object.entries(values)) {
    if (name.startsWith('--')) node.style.setProperty(name, String(value));
    else node.setAttribute(name, String(value));
  }
  return node;
}

/** Creates a decorative picture from constant markup. */
export function svg(attributes: string, content = '') {
  const box = h('div');
  box.innerHTML = `<svg aria-hidden="true" ${attributes}>${content}</svg>`;
  return $<SVGElement>('svg', box);
}

export function button(classes: string, onclick: () => unknown, ...label: (Node | string)[]) {
  return Object.assign(h(`button.${classes}`, ...label), { onclick });
}

/** Skips unchanged text, because screen readers announce each assignment. */
export function text(node: Element, value: string) {
  if (node.textContent !== value) node.textContent = value;
}

export const caption = (panel: string, sentence: string) => text($(`${panel} figcaption`), sentence);

/** Shows a result below a panel's picture, and announces it to screen readers. */
export function report(panel: string, sentence: string) {
  caption(panel, sentence);
  text($('#status'), sentence);
}

export const count = (n: number) => Math.round(n).toLocaleString('en');
export const signed = (n: number) => (n > 0 ? '+' : n < 0 ? '−' : '') + count(Math.abs(n));
export const seconds = (ms: number) => `${(Math.max(0, ms) / 1000).toFixed(1)} s`;
export const millis = (ms: number) => (ms < 10 ? ms.toFixed(1) : count(ms));
export const clamp = (n: number, low: number, high: number) => Math.min(high, Math.max(low, n));
