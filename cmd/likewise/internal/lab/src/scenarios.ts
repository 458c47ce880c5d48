import { newID, type Click } from './api';

/** Requests that arrive at the same moment. They leave `at` milliseconds into the animation. */
export interface Step { at: number; description: string; clicks: Click[]; lostReply?: boolean }
export interface Scenario { name: string; icon: string; steps(user: string): Step[]; explanation: string }

export const like = (user: string): Click => ({ user, reaction: 'LIKE', key: newID() });

export const scenarios: Scenario[] = [
  {
    name: 'Double click',
    icon: 'M2 5h22m-5-4 5 4-5 4M2 15h22m-5-4 5 4-5 4',
    steps: (user) => [
      { at: 0, description: 'A user clicks like.', clicks: [like(user)] },
      { at: 600, description: 'The user clicks again by accident.', clicks: [like(user)] },
    ],
    explanation: '“+1” twice adds 2, and “flip” twice undoes the like. “Set LIKE” twice has the same result as once.',
  },
  {
    name: 'Lost reply',
    icon: 'M2 5h22m-5-4 5 4-5 4M26 15h-9M5 11l8 8m0-8-8 8',
    steps(user) {
      const clicks = [like(user)];
      return [
        { at: 0, description: 'A like is stored, but the reply is lost.', clicks, lostReply: true },
        { at: 2500, description: 'The phone sends the like again.', clicks },
      ];
    },
    explanation: 'A phone cannot tell a lost reply from a lost request, so it must retry. “+1” does not name the user, so the retry looks like a new like.',
  },
  {
    name: 'Two devices',
    icon: 'M3 2h7v16H3zM15 6h10v8H15zM13 18h14',
    steps: (user) => [{ at: 0, description: 'One user likes the video on a phone and a laptop at the same moment.', clicks: [like(user), like(user)] }],
    explanation: 'Both devices show no like yet, so both send one. Read-then-write gains no error only by luck: its second write overwrites its first.',
  },
  {
    name: 'Switch in flight',
    icon: 'M8 18V3M3.5 7.5 8 3l4.5 4.5M20 2v15M15.5 12.5 20 17l4.5-4.5',
    steps: (user) => [
      { at: 0, description: 'A user likes the video.', clicks: [like(user)] },
      { at: 600, description: 'The user switches to dislike before the reply arrives.', clicks: [{ ...like(user), reaction: 'DISLIKE' }] },
    ],
    explanation: 'The app has no reply to its like yet, so it subtracts nothing. Likewise reads the old reaction from the user’s row.',
  },
  {
    name: 'Two users at once',
    icon: 'M8 9a3.5 3.5 0 1 0 0-7 3.5 3.5 0 0 0 0 7M2 18c0-4 2.5-6 6-6s6 2 6 6M20 9a3.5 3.5 0 1 0 0-7 3.5 3.5 0 0 0 0 7M18 12.2c4.5-.8 8 1.3 8 5.800',
    steps: (user) => [{ at: 0, description: 'Two users like the video at the same moment.', clicks: [like(user), like(newID())] }],
    explanation: 'In read-then-write, both requests read the same number and write the same sum. One like is lost.',
  },
];
