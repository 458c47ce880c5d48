import { useEffect } from 'react';
import { hydrateRoot } from 'react-dom/client';
import '../src/likes';
import { Page } from './page';

function Root() {
  useEffect(() => document.body.classList.add('hydrated'), []);
  return <Page counts={window.counts} />;
}

// The test decides when React hydrates, so that the buttons can first change their state.
window.hydrate = () => void hydrateRoot(document.getElementById('root'), <Root />);
