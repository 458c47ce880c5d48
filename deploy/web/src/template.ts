const thumb = `<svg part="icon" viewBox="0 0 24 24" aria-hidden="true"><path d="M8.6 20V10.6l3.5-6.9c1.7 0 2.7 1.2 2.7 2.7 0 .9-.3 2-.7 3.1h4.5c1.5 0 2.4 1.2 2 2.6l-1.5 5.9c-.3 1.2-1.2 2-2.4 2zM3.4 10.8h2.1V20H3.4z"/></svg>`;

export const html = `<span id="group" part="group" role="group">
<button id="like" part="like" type="button">${thumb}<b part="count"></b></button>
<button id="dislike" part="dislike" type="button">${thumb}<b part="count"></b></button>
<button id="retry" part="retry" type="button" hidden></button>
<span id="status" role="status"></span>
</span>`;

export const css = `
:host {
  --active: var(--like-button-color, light-dark(#1558d6, #85b3ff));
  --error: var(--like-button-error-color, light-dark(#b3261e, #ffb4a9));
  --shade: color-mix(in srgb, currentColor 9%, transparent);
  display: inline-block; font-size: 1rem; font-weight: 600; line-height: 1; vertical-align: middle;
}
#group { display: flex; position: relative; width: max-content; overflow: hidden; border: 1px solid light-dark(#8293a3, #62768a); border-radius: 99px }
button { display: flex; align-items: center; gap: .5em; min-height: 2.75em; margin: 0; padding: 0 1em; border: 0; font: inherit; color: inherit; background: none; cursor: pointer; touch-action: manipulation }
button + button { border-inline-start: 1px solid color-mix(in srgb, currentColor 18%, transparent) }
@media (hover: hover) { button:hover { background: var(--shade) } }
button:focus-visible { outline: 3px solid var(--active); outline-offset: -4px; border-radius: 99px }
svg { width: 1.375em; height: 1.375em; fill: none; stroke: currentColor; stroke-width: 1.8; stroke-linejoin: round }
svg:dir(rtl) { scale: -1 1 }
#dislike svg { rotate: 180deg }
[aria-pressed=true] { color: var(--active) }
[aria-pressed=true] svg { fill: currentColor }
b { min-width: 1ch; font-weight: inherit; font-variant-numeric: tabular-nums }
#retry { color: var(--error) }
#status { position: absolute; clip-path: inset(50%); white-space: nowrap; width: 1px; overflow: hidden }
:host([state=pending]) #group::after {
  content: ""; position: absolute; inset: auto 0 0; height: 3px;
  background: linear-gradient(90deg, transparent, var(--active), transparent) no-repeat 0 0 / 45% 100%;
  animation: run 1.1s linear infinite;
}
@keyframes run { from { background-position-x: -80% } to { background-position-x: 180% } }
@media (prefers-reduced-motion: reduce) { :host([state=pending]) #group::after { animation: none; background: var(--active) } }
:host([state=error]) #group { border-color: var(--error) }
:host([state=disabled]) #group { border-color: transparent; background: var(--shade) }
:host([state=disabled]) button { cursor: default; color: inherit; opacity: .75 }
:host([bare]) button { min-height: 2.25em; padding: 0 .45em }
:host([bare]) b, :host([bare]) #retry, :host([hidden]), [hidden] { display: none }
`;
