import { defineButton } from './button';

export { configure, LikeButton } from './button';
export { Client } from './client';
export { refresh } from './settings';

if (globalThis.customElements && !customElements.get('like-button')) defineButton();
