// Connects each element with a data-video-id to Likewise. One batch holds at most 100 ids.
const posts = new Map([...document.querySelectorAll('[data-video-id]')].map((post) => [post.dataset.videoId, post]));
const buttonsOf = (post) => post.querySelectorAll('button[value=LIKE], button[value=DISLIKE]');
const fetchSession = async () => (await fetch('/session')).json();
let session = await fetchSession();

// Counts that are read with the consistency token of a write include that write, at every node.
// localStorage keeps the token of the last write across a reload. A read with a token bypasses
// HTTP caches, so the token expires when all cached counts have expired.
const storageKey = 'likewise-last-write';
const tokenMilliseconds = 70_000;

// Calls the API, and tries five times. Only calls with a body need the user's token here.
async function call(method, path, body) {
  for (let attempt = 1; ; attempt++) {
    const headers = body && { Authorization: `Bearer ${session.token}`, 'Content-Type': 'application/json' };
    const response = await fetch(session.api + path, { method, headers, body: JSON.stringify(body) }).catch(() => null);
    if (response?.ok) return response.json();
    const temporary = !response || [401, 429, 502, 503, 504].includes(response.status);
    if (!temporary || attempt === 5) throw new Error(await describeFailure(response));
    if (response?.status === 401) session = await fetchSession(); // the token may have expired
    const seconds = Number(response?.headers.get('Retry-After')) || (0.5 + Math.random()) * attempt;
    await new Promise((resolve) => setTimeout(resolve, seconds * 1000));
  }
}

async function describeFailure(response) {
  if (!response) return `Cannot call ${session.api}. The node is down, or it lacks --cors-origins ${location.origin}.`;
  const problem = await response.json().catch(() => ({}));
  return problem.detail ?? `HTTP status ${response.status}`;
}

// Shows a reaction and its counts in one step. Unknown counts appear as a dash.
function show(post, reaction, counts) {
  for (const button of buttonsOf(post)) {
    button.disabled = !session.token;
    button.setAttribute('aria-pressed', button.value === reaction);
  }
  post.querySelector('.likes')?.replaceChildren(counts?.likes ?? '–');
  post.querySelector('.dislikes')?.replaceChildren(counts?.dislikes ?? '–');
  post.querySelector('.own')?.replaceChildren({ LIKE: 'You like this', DISLIKE: 'You dislike this' }[reaction] ?? '');
}

async function load() {
  const videoIds = [...posts.keys()].sort(); // sorted ids give HTTP caches one URL for each page
  const query = new URLSearchParams(videoIds.map((id) => ['videoIds', id]));
  const lastWrite = JSON.parse(localStorage.getItem(storageKey));
  if (lastWrite?.expires > Date.now()) query.set('consistencyToken', lastWrite.token);
  let [totals, own] = await Promise.all([
    call('GET', `/v1/reaction-counts:batchGet?${query}`),
    session.token && call('POST', '/v1/reactions:batchGet', { videoIds }),
  ]);
  const reactionAt = (i) => own?.outcomes[i].state?.reaction;
  // This browser has no token for a reaction from another device, so the counts may still lack that reaction.
  if (totals.outcomes.some(({ counts }, i) => ({ LIKE: counts?.likes, DISLIKE: counts?.dislikes })[reactionAt(i)] === '0')) {
    totals = await call('GET', `/v1/reaction-counts:batchGet?${query}&maxStaleness=0s`);
  }
  videoIds.forEach((id, i) => show(posts.get(id), reactionAt(i), totals.outcomes[i].counts));
}

async function react(id, reaction) {
  const idempotencyKey = crypto.randomUUID(); // one key for each click, so a retry has no second effect
  const reply = await call('PUT', `/v1/videos/${encodeURIComponent(id)}/reaction`, { reaction, idempotencyKey });
  localStorage.setItem(storageKey, JSON.stringify({ token: reply.consistencyToken, expires: Date.now() + tokenMilliseconds }));
  show(posts.get(id), reply.reaction, reply.counts);
  if (!reply.counts) await load(); // the write succeeded, but the node could not read counts in time
}

// Tasks run one after the other, so a late reply cannot overwrite a newer reply.
let queue = Promise.resolve();
function enqueue(task) {
  const report = (text) => document.querySelector('#error')?.replaceChildren(text);
  queue = queue.then(task).then(() => report(''), (error) => report(error.message));
}

for (const [id, post] of posts) {
  for (const button of buttonsOf(post)) {
    const desired = () => (button.getAttribute('aria-pressed') === 'true' ? 'NONE' : button.value);
    button.addEventListener('click', () => enqueue(() => react(id, desired())));
  }
}
enqueue(load);
