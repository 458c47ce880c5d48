// The shadow tree of <like-button>. No HTML is parsed, because a page that requires Trusted Types forbids innerHTML.

export const kinds = ['like', 'dislike'] as const;
const thumb = 'M8.6 20V10.6l3.5-6.9c1.7 0 2.7 1.2 2.7 2.7 0 .9-.3 2-.7 3.1h4.5c1.5 0 2.4 1.2 2 2.6l-1.5 5.9c-.3 1.2-1.2 2-2.4 2zM3.4 10.8h2.1V20H3.4z';
let sheet: CSSStyleSheet | undefined;

/** Writes only the attributes that differ. The value null removes an attribute. */
export function setAttributes(element: Element, attributes: Record<string, string | boolean | null>) {
  for (const [name, value] of Object.entries(attributes)) {
    if (value === null) element.removeAttribute(name);
    else if (element.getAttribute(name) !== String(value)) element.setAttribute(name, String(value));
  }
}

/** Writes the text only if it differs. A screen reader announces each write to a status. */
export function setText(node: Node, text: string) {
  if (node.textContent !== text) node.textContent = text;
}

function create(tag: string, attributes: Record<string, string>, ...children: (Element | string)[]): Element {
  const element = ['svg', 'path'].includes(tag) ? document.createElementNS('http://www.w3.org/2000/svg', tag) : document.createElement(tag);
  setAttributes(element, attributes);
  element.append(...children);
  return element;
}

/** `tag` is the element of the like and of the dislike. */
export function createGroup(tag: 'button' | 'span'): Element {
  const sides = kinds.map((kind) => create(tag, { id: kind, part: kind, ...(tag === 'button' && { type: 'button' }) },
    create('slot', { 'name': `${kind}-icon`, 'aria-hidden': 'true' },
      create('svg', { part: 'icon', viewBox: '0 0 24 24', width: '22' }, create('path', { d: thumb }))),
    ' ', // accessibility checkers would read the icon's text and the count as one word
    create('b', { part: 'count' })));
  return create('span', { id: 'group', part: 'group' }, ...sides,
    create('button', { id: 'retry', part: 'retry', type: 'button' }),
    create('span', { id: 'status', role: 'status' }));
}

function createSheet() {
  const created = new CSSStyleSheet();
  created.replaceSync(css);
  return created;
}

/** Prefers a constructed sheet, because a Content-Security-Policy may forbid <style>. */
export function addStyles(root: ShadowRoot) {
  try {
    sheet ??= createSheet();
    root.adoptedStyleSheets.push(sheet);
  } catch {
    root.appendChild(create('style', {})).textContent = css;
  }
}

// The group has a minimum size, so that arriving counts move nothing. The README's rule for :not(:defined) repeats that size.
const css = `
:host {
  --active: var(--like-button-color, light-dark(#1558d6, #85b3ff));
  --error: var(--like-button-error-color, light-dark(#b3261e, #ffb4a9));
  --shade: color-mix(in srgb, currentColor 9%, transparent);
  display: inline-block; font-weight: 600; line-height: 1; vertical-align: middle;
}
#group { display: flex; position: relative; box-sizing: border-box; width: max-content; min-width: 12em; min-height: 2.75em; overflow: hidden; border: 1px solid light-dark(#8293a3, #62768a); border-radius: 9em }
#group.like-only { min-width: 5.5em }
#group.bare { min-width: 0; min-height: 2.375em }
#like, #dislike, #retry { display: flex; flex: auto; align-items: center; justify-content: center; gap: .5em; margin: 0; padding: 0 .75em; border: 0; font: inherit; color: inherit; background: none }
button { cursor: pointer; touch-action: manipulation }
#group > button + button { border-inline-start: 1px solid color-mix(in srgb, currentColor 18%, transparent) }
@media (hover: hover) { #group > button:hover { background: var(--shade) } }
button:focus-visible { outline: 3px solid var(--active); outline-offset: -4px; border-radius: 9em }
svg, ::slotted(svg), ::slotted(img) { flex: none; width: 1.375em; height: 1.375em }
svg { fill: none; stroke: currentColor; stroke-width: 1.8; stroke-linejoin: round }
svg:dir(rtl) { scale: -1 1 }
#dislike svg { rotate: 180deg }
#group > [aria-pressed=true] { color: var(--active); background: var(--shade) }
.like-only > [aria-pressed=true] { border-radius: 9em; box-shadow: inset 0 0 0 2px }
[aria-pressed=true] svg { fill: currentColor }
b { min-width: 1ch; font-weight: inherit; font-variant-numeric: tabular-nums }
#retry { color: var(--error) }
#status { position: absolute; clip-path: inset(50%); white-space: nowrap; width: 1px; overflow: hidden }
[data-state=pending]::after {
  content: ""; position: absolute; inset: auto 0 0; height: 3px;
  background: linear-gradient(90deg, transparent, var(--active), transparent) no-repeat 0 0 / 45% 100%;
  animation: run 1.1s linear infinite;
}
@keyframes run { from { background-position-x: -80% } to { background-position-x: 180% } }
@media (prefers-reduced-motion: reduce) { [data-state=pending]::after { animation: none; background: var(--active) } }
#group[data-state=error] { border-color: var(--error) }
#group[data-state=disabled] { border-color: transparent; background: var(--shade) }
#group[data-state=disabled] > button { cursor: default; color: inherit; background: none; opacity: .75 }
#group.readonly { border-color: transparent }
#group.bare > button { padding: 0 .45em }
:host([hidden]), b:empty, .bare b, .bare #retry, .like-only #dislike, :not([data-state=error]) > #retry { display: none }
`;
