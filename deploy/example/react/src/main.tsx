import { StrictMode, useState, useSyncExternalStore } from 'react';
import { createRoot } from 'react-dom/client';
import { refreshLikes } from './likes';
import { Login } from './Login';
import { Posts } from './Posts';

function subscribeToRoute(listener: () => void) {
  addEventListener('hashchange', listener);
  return () => removeEventListener('hashchange', listener);
}

function App({ firstUser }: { firstUser: string }) {
  const route = useSyncExternalStore(subscribeToRoute, () => location.hash);
  const [user, setUser] = useState(firstUser);

  async function changeUser(name: string) {
    await fetch(`/session?user=${encodeURIComponent(name)}`, { method: 'PUT' });
    refreshLikes();
    setUser(name);
  }

  return (
    <>
      <header>
        <h1>Field Notes</h1>
        <a href="#/">Posts</a>
        <a href="#/login">{user || 'Log in to react'}</a>
      </header>
      <main>{route === '#/login' ? <Login user={user} changeUser={changeUser} /> : <Posts />}</main>
    </>
  );
}

const firstUser = await (await fetch('/session')).text();
createRoot(document.getElementById('root')!).render(<StrictMode><App firstUser={firstUser} /></StrictMode>);
