/*! Includes Preact, under the MIT licence in preact-license.txt. */

import { Fragment, h, render } from 'preact';
import { useLayoutEffect } from 'preact/hooks';
import { Cleanup } from './cleanup';
import { sentence } from './format';
import { Overview } from './overview';
import { Heading, Icon, submit, verbatim } from './parts';
import { Search } from './search';
import { dialog, href, notice, readAddress, route, session, signIn, signOut } from './state';
import { System } from './system';
import { User } from './user';
import { Video } from './video';

const tabs = { '/': 'Overview', '/cleanup': 'Clean up', '/system': 'System' };

function Console() {
  const { token, refusal } = session.use();
  const address = route.use();
  const openDialog = dialog.use();

  // The focus tells a screen reader that the view has changed.
  useLayoutEffect(() => {
    document.querySelector('h1')?.focus();
    scrollTo(0, 0);
  }, [address, token]);

  return (
    <>
      <header class="bar">
        <div class="wrap">
          <a class="brand" href="#/">
            <svg class="sign" viewBox="0 0 24 24" aria-hidden="true"><path d="M4 8.5h16M4 15.5h16" /></svg>
            likewise <span>Console</span>
          </a>
          {token && <Navigation address={address} />}
        </div>
      </header>
      <main class="wrap stack" key={token + address}>
        {token ? <View address={address} /> : <SignIn refusal={refusal} />}
      </main>
      {openDialog}
      <Notice />
    </>
  );
}

function Navigation({ address }: { address: string }) {
  return (
    <>
      <nav aria-label="Views">
        {Object.entries(tabs).map(([path, name]) => <a href={`#${path}`} aria-current={path === address ? 'page' : undefined}>{name}</a>)}
      </nav>
      <form role="search" onSubmit={submit(({ query }) => location.assign(href('search', query)))}>
        <Icon name="search" />
        <input type="search" name="query" aria-label="Video or user id" placeholder="Video or user id" required {...verbatim} />
      </form>
      <button class="btn small plain" onClick={() => signOut()}>Sign out</button>
    </>
  );
}

function View({ address }: { address: string }) {
  const [path] = address.split('?');
  const id = new URLSearchParams(address.slice(path.length)).get('id');

  if (path === '/') return <Overview />;
  if (path === '/cleanup') return <Cleanup />;
  if (path === '/system') return <System />;
  if (path === '/video' && id) return <Video id={id} />;
  if (path === '/user' && id) return <User id={id} />;
  if (path === '/search' && id) return <Search id={id} />;
  return <Heading name="Page not found"><a class="btn" href="#/">Go to the overview</a></Heading>;
}

function SignIn({ refusal }: { refusal: string }) {
  // The field also accepts the whole link, whose port may differ from the port of a tunnel.
  const accept = submit(({ token }) => signIn(token.replace(/^.*#token=/, '').trim()));

  return (
    <form class="card entrance" onSubmit={accept}>
      <Heading name="Sign in" />
      {refusal && <p class="failure" role="alert">{sentence(refusal)}</p>}
      <p>Run this command on your server, and open the link that it prints. The link works for an hour.</p>
      <p class="subject"><code>likewise console</code></p>
      <p class="hint">Or paste a token with the scopes <code>likewise:admin</code> and <code>likewise:changes</code>.</p>
      <label class="field">Token <input name="token" pattern="[ -~]+" required {...verbatim} /></label>
      <button class="btn main">Sign in</button>
    </form>
  );
}

function Notice() {
  const current = notice.use();

  return (
    <div role="status">
      {current && (
        <div class={current.failed ? 'notice failed' : 'notice'}>
          <p role={current.failed ? 'alert' : undefined}>{current.text}</p>
          <button aria-label="Dismiss" onClick={() => notice.set(null)}><Icon name="close" /></button>
        </div>
      )}
    </div>
  );
}

readAddress();
addEventListener('hashchange', readAddress);
render(<Console />, document.getElementById('console')!);
