// The app's connection to Likewise. Importing the package also defines <like-button>.
import { Client, configure, refresh } from 'likewise-client';
import { useSyncExternalStore } from 'react';

const url = import.meta.env.VITE_LIKEWISE_URL ?? 'http://127.0.0.1:8080';
const tokenUrl = '/like-token';

configure({ url, tokenUrl }); // for <like-button>
const client = new Client({ url, tokenUrl }); // for useVideo

/** Call this function after each login and logout, so that the buttons show the new user's reactions. */
export function refreshLikes() {
  refresh();
  client.refresh();
}

/** Returns a video and its view. The component renders again when the view changes. */
export function useVideo(id: string) {
  const video = client.video(id);
  const getView = () => video.view;
  return [useSyncExternalStore(video.subscribe, getView, getView), video] as const;
}
