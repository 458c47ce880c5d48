// The components that several views use.

import { type ComponentChildren, Fragment, h } from 'preact';
import { useEffect, useId, useState } from 'preact/hooks';
import { age, second, toSeconds } from './format';
import { type Loaded, useLoad } from './load';
import type { Reaction } from './messages';
import { href } from './state';

type Children = { children?: ComponentChildren };

const icons = {
  thumb: 'M8.6 20V10.6l3.5-6.9c1.7 0 2.7 1.2 2.7 2.7 0 .9-.3 2-.7 3.1h4.5c1.5 0 2.4 1.2 2 2.6l-1.5 5.9c-.3 1.2-1.2 2-2.4 2zM4.4 10.8V20',
  undo: 'M9 5 4.5 9.5 9 14M5 9.5h9.5a5 5 0 0 1 0 10H11',
  search: 'M4 10.5a6.5 6.5 0 1 0 13 0 6.5 6.5 0 1 0-13 0M15.5 15.5 20 20',
  close: 'M6 6l12 12M18 6 6 18',
};

export function Icon({ name }: { name: keyof typeof icons }) {
  return <svg class="icon" viewBox="0 0 24 24" aria-hidden="true"><path d={icons[name]} /></svg>;
}

// These characters are invisible, or reorder their neighbours. A plain space is invisible only at either end of an id.
const invisible = /([\p{Cc}\p{Cf}\p{Default_Ignorable_Code_Point}\u2800]|[^\S ]|^ | $)/u;

/** Id shows an id that a stranger may have chosen. It replaces each invisible character with the character's code. */
export function Id({ id }: { id: string }) {
  const parts = id.split(invisible).map((part, index) => {
    if (index % 2 === 0) {
      return part;
    }

    const code = part.codePointAt(0)!.toString(16).toUpperCase();
    return <span class="escape">U+{code.padStart(4, '0')}</span>;
  });

  return <bdi>{parts}</bdi>;
}

export function IdLink({ view, id }: { view: 'video' | 'user'; id: string }) {
  // An import of totals makes these users up. The API refuses their ids, so they have no view.
  if (view === 'user' && id.startsWith('§total:')) {
    return <span class="id soft"><Id id={id} /></span>;
  }
  return <a class="id" href={href(view, id)}><Id id={id} /></a>;
}

export const reactionNames = { LIKE: 'Like', DISLIKE: 'Dislike', NONE: 'Undo' };

export function ReactionLabel({ reaction }: { reaction: Reaction }) {
  return (
    <span class={`reaction ${reaction.toLowerCase()}`}>
      <Icon name={reaction === 'NONE' ? 'undo' : 'thumb'} />
      <span>{reactionNames[reaction]}</span>
    </span>
  );
}

/** Age shows how long ago a time was, and keeps the text current. */
export function Age({ time }: { time: string }) {
  const [, setText] = useState('');

  useEffect(() => {
    const timer = setInterval(() => setText(age(time)), second);
    return () => clearInterval(timer);
  }, [time]);

  return <time dateTime={time} title={toSeconds.format(new Date(time))}>{age(time)}</time>;
}

export function Badge({ tone = '', children }: Children & { tone?: '' | 'good' | 'warn' | 'bad' }) {
  return <span class={`badge ${tone}`}>{children}</span>;
}

/** Meter is a bar beside a number. Its share is between 0 and 1. */
export function Meter({ share }: { share: number }) {
  return <span class="meter"><i style={{ width: `${100 * share}%` }} /></span>;
}

/** Heading starts a view. Its children are the view's actions. */
export function Heading({ name, id, badge, children }: Children & { name: string; id?: string; badge?: ComponentChildren }) {
  useEffect(() => {
    document.title = `${name} · Likewise Console`;
  }, [name]);

  return (
    <div class="heading">
      <div>
        {id && <p class="kind">{name} {badge}</p>}
        <h1 tabIndex={-1}>{id ? <Id id={id} /> : name}</h1>
      </div>
      <div class="actions">{children}</div>
    </div>
  );
}

export function Card({ title, hint, tools, children }: Children & { title: string; hint?: string; tools?: ComponentChildren }) {
  const id = useId();

  return (
    <section class="card" aria-labelledby={id}>
      <header>
        <h2 id={id}>{title}</h2>
        {tools}
      </header>
      {hint && <p class="hint">{hint}</p>}
      {children}
    </section>
  );
}

/** Choice is a row of buttons of which one is pressed. */
export function Choice<T extends string>(props: {
  label: string;
  options: Record<T, unknown>;
  value?: T;
  choose(value: NoInfer<T>): void;
}) {
  const names = Object.keys(props.options) as T[];

  return (
    <div class="choice" role="group" aria-label={props.label}>
      {names.map((name) => <button aria-pressed={name === props.value} onClick={() => props.choose(name)}>{name}</button>)}
    </div>
  );
}

export function Empty({ title, children }: Children & { title: string }) {
  return <p class="empty"><b>{title}</b> {children}</p>;
}

/** Await shows the placeholder, the error or the data of a read. */
export function Await<T>({ loaded, children }: { loaded: Loaded<T>; children(data: T): ComponentChildren }) {
  const { data, error, retry } = loaded;
  if (data === undefined && !error) {
    return <div class="loading"><span class="hidden">Loading</span><i /><i /><i /></div>;
  }

  return (
    <>
      {error && (
        <div class="failure">
          <p role="alert">{error}</p>
          <button class="btn small" type="button" onClick={retry}>Try again</button>
        </div>
      )}
      {data !== undefined && children(data)}
    </>
  );
}

/** Paged shows one page of a list, and buttons for the other pages. */
export function Paged<T extends { nextPageToken?: string }>(props: {
  read(page: { pageSize: number; pageToken: string }): Promise<T>;
  children(page: T): ComponentChildren;
}) {
  const [tokens, setTokens] = useState(['']);
  const pageToken = tokens.at(-1)!;
  const page = useLoad(() => props.read({ pageSize: 20, pageToken }), { key: pageToken });
  const next = page.data?.nextPageToken;

  return (
    <>
      <Await loaded={page}>{props.children}</Await>
      {(next || pageToken) && (
        <footer>
          <span>Page {tokens.length}</span>
          <div class="actions">
            <button class="btn small" disabled={!pageToken} onClick={() => setTokens(tokens.slice(0, -1))}>Previous</button>
            <button class="btn small" disabled={!next} onClick={() => setTokens([...tokens, next!])}>Next</button>
          </div>
        </footer>
      )}
    </>
  );
}

/** submit returns a form's handler, which passes the form's fields to handle. */
export function submit(handle: (fields: Record<string, string>) => void) {
  return (event: Event) => {
    event.preventDefault();

    const fields = new FormData(event.currentTarget as HTMLFormElement);
    handle(Object.fromEntries(fields) as Record<string, string>);
  };
}

/** verbatim has the attributes that keep a browser from changing or storing a typed id. */
export const verbatim = { autocomplete: 'off', autocapitalize: 'off', spellcheck: false } as const;
