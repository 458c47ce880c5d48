import { LikeButton } from './button';

export { Client } from './client';
export { LikeButton };

if (globalThis.customElements && !customElements.get('like-button')) customElements.define('like-button', LikeButton);
