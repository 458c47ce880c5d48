// Receives the webhook of `likewise relay`, and notifies the author of a liked post.
import { createHmac, timingSafeEqual } from 'node:crypto';

const posts = new Map([
  ['post-1', { author: 'maria', title: 'The night train to Narvik' }],
  ['post-2', { author: 'maria', title: 'Bread on a camp stove' }],
  ['post-3', { author: 'tom', title: 'In praise of instant coffee' }],
]);

// On your site, this is a table with the primary key (post, user). The key drops repeated deliveries and repeated likes.
const notifications = new Map();

export const notificationsOf = (user) => [...notifications.values()].filter((n) => n.author === user).map((n) => n.text);

// Replies only after it has stored the notification, because the relay repeats a delivery until it gets status 2xx.
export function receiveWebhook(request, response, secret) {
  let body = '';
  request.setEncoding('utf8').on('data', (chunk) => {
    body += chunk;
    if (body.length > 65536) request.destroy();
  }).on('end', () => {
    if (!secret || !isSigned(request.headers, body, secret)) return response.writeHead(401).end();
    notify(JSON.parse(body));
    response.writeHead(204).end();
  });
}

function notify({ type, data: change }) {
  // An imported like may be years old, so only the cause USER counts.
  if (type !== 'reaction.changed' || change.cause !== 'USER' || change.reaction !== 'LIKE') return;
  const post = posts.get(change.videoId);
  const key = `${change.videoId} ${change.userId}`;
  if (!post || post.author === change.userId || notifications.has(key)) return;
  notifications.set(key, { author: post.author, text: `${change.userId} liked your post “${post.title}”` });
  console.log(`To ${post.author}: ${notifications.get(key).text}`);
}

// Verifies a signature as https://www.standardwebhooks.com specifies. The npm package standardwebhooks does the same.
function isSigned(headers, body, secret) {
  const { 'webhook-id': id, 'webhook-timestamp': seconds, 'webhook-signature': signatures = '' } = headers;
  const key = Buffer.from(secret.replace(/^whsec_/, ''), 'base64');
  const expected = Buffer.from(`v1,${createHmac('sha256', key).update(`${id}.${seconds}.${body}`).digest('base64')}`);
  const matches = (signature) => signature.length === expected.length && timingSafeEqual(signature, expected);
  const isRecent = Math.abs(Date.now() / 1000 - seconds) < 5 * 60; // an attacker cannot replay an old request
  return isRecent && signatures.split(' ').some((signature) => matches(Buffer.from(signature)));
}
