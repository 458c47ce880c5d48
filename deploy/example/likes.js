// Connects each element with a data-id to Likewise. One batch holds at most 100 ids.
const posts = new Map([...document.querySelectorAll('[data-id]')].map((post) => [post.dataset.id, post]));
const fetchSession = async () => (await fetch('/session')).json();
let session = await fetchSession();

// Counts that are read with the consistency token of a write include that write, at every node.
// localStorage keeps the token of the last write across a reload.
const storageKey = `likewise-consistency-token:${session.user}`;

// Calls the API, and tries three times. Only calls with a body need the user's token here.
async function call(method, path, body) {
  for (let attempt = 1; ; attempt++) {
    const headers = body && { Authorization: `Bearer ${session.token}`, 'Content-Type': 'application/json' };
    const response = await fetch(session.api + path, { method, headers, body: JSON.stringify(body) }).catch(() => null);
    if (response?.ok) return response.json();
    const temporary = !response || [401, 429, 502, 503, 504].includes(response.status);
    if (!temporary || attempt === 3) throw new Error(await describeFailure(response));
    if (response?.status === 401) session = await fetchSession(); // the token may have expired
    const seconds = Number(response?.headers.get('Retry-After')) || Math.random() * attempt;
    await new Promise((resolve) => setTimeout(resolve, seconds * 1000));
  }
}

async function describeFailure(response) {
  if (!response) return `Cannot call ${session.api}. Does a node run there with --cors-origins ${location.origin}?`;
  const problem = await response.json().catch(() => ({}));
  return problem.detail ?? `HTTP status ${response.status}`;
}

// Shows a reaction and its counts in one step. Unknown counts appear as a dash.
function show(post, reaction, counts) {
  for (const button of post.querySelectorAll('button')) {
    button.disabled = !session.user;
    button.setAttribute('aria-pressed', button.value === reaction);
  }
  post.querySelector('.likes').textContent = counts?.likes ?? '–';
  post.querySelector('.dislikes').textContent = counts?.dislikes ?? '–';
  post.querySelector('.own').textContent = { LIKE: 'You like this', DISLIKE: 'You dislike this' }[reaction] ?? '';
}

async function load() {
  const videoIds = [...posts.keys()].sort(); // sorted ids give HTTP caches one URL for each page
  const query = new URLSearchParams(videoIds.map((id) => ['videoIds', id]));
  const consistencyToken = localStorage.getItem(storageKey);
  if (consistencyToken) query.set('consistencyToken', consistencyToken);
  const [totals, own] = await Promise.all([
    call('GET', `/v1/reaction-counts:batchGet?${query}`),
    session.user && call('POST', '/v1/reactions:batchGet', { videoIds }),
  ]);
  videoIds.forEach((id, i) => show(posts.get(id), own?.outcomes[i].state?.reaction, totals.outcomes[i].counts));
}

async function react(id, reaction) {
  const idempotencyKey = crypto.randomUUID(); // one key for each click, so a retry has no second effect
  const reply = await call('PUT', `/v1/videos/${encodeURIComponent(id)}/reaction`, { reaction, idempotencyKey });
  localStorage.setItem(storageKey, reply.consistencyToken);
  show(posts.get(id), reply.reaction, reply.counts);
  if (!reply.counts) await load(); // the write succeeded, but the node could not read counts in time
}

// Tasks run one after the other, so a late reply cannot overwrite a newer reply.
let queue = Promise.resolve();
function enqueue(task) {
  const report = (text) => (document.querySelector('#error').textContent = text);
  queue = queue.then(task).then(() => report(''), (error) => report(error.message));
}

for (const [id, post] of posts) {
  for (const button of post.querySelectorAll('button')) {
    button.addEventListener('click', () => {
      const reaction = button.getAttribute('aria-pressed') === 'true' ? 'NONE' : button.value;
      enqueue(() => react(id, reaction));
    });
  }
}
enqueue(load);

document.querySelector('#user').textContent = session.user ?? '';
document.querySelector(session.user ? '#logout' : '#login').hidden = false;
