// The parts of proto/likewise/v1 that the console uses, in their JSON form.

/** JSON holds a 64-bit integer as a string, and may omit a zero. */
export type Int64 = string | undefined;
export type Reaction = 'LIKE' | 'DISLIKE' | 'NONE';
export type VideoState = 'ACTIVE' | 'DISABLED' | 'DELETED';

export type Tally = { likes: Int64; dislikes: Int64 };
export type TopVideo = Tally & { videoId: string; state: VideoState };
export type ListedReaction = { videoId: string; userId: string; reaction: Reaction; updatedAt: string };
export type ReactionPage = { reactions?: ListedReaction[]; nextPageToken?: string };
export type Repair = { videoId: string; drift: { stored: Tally; recount: Tally }; actor: string; time: string };
export type Activity = { reactions: Int64; visitors: Int64; startTime: string; endTime: string };
export type Network = { userPrefix: string; total: Activity; bursts: Activity[] };
export type Clear = { clearId: string; selection?: Selection; actor: string; time: string; undoDeadline: string; reactions: Int64 };
export type Merged = { added: Int64; removed: Int64; left: Int64 };

export interface Change {
  id: string;
  videoId: string;
  userId: string;
  reaction: Reaction;
  time: string;
  cause: string;
}

export interface Selection {
  userId?: string;
  videoId?: string;
  userPrefix?: string;
  startTime?: string;
  endTime?: string;
  unmatchedVideos?: boolean;
}

/** Calls has the request and the reply of each method. */
export interface Calls {
  GetCounts: [{ videoId: string; maxStaleness?: string }, { counts: Tally & { asOf: string } }];
  ListChanges: [
    { start?: 'LATEST'; cursor?: string; pageSize: number },
    { changes?: Change[]; cursor: string; more?: boolean; asOf: string },
  ];
  ListTopVideos: [
    { prefix: string; fresh: boolean },
    { mostLiked?: TopVideo[]; mostDisliked?: TopVideo[]; asOf?: string; warning?: string },
  ];
  ListNetworks: [{ startTime: string }, { networks?: Network[] }];
  ListReactions: [{ videoId: string; pageSize: number; pageToken: string }, ReactionPage];
  ListUserReactions: [{ userId: string; pageSize: number; pageToken: string }, ReactionPage];
  ListRepairs: [{ pageSize: number; pageToken: string }, { repairs?: Repair[]; nextPageToken?: string }];
  ListVideoStates: [{ videoId: string }, { videos: { state: VideoState }[] }];
  SetVideoState: [{ videoId: string; state: VideoState }, object];
  VerifyVideo: [{ videoId: string }, { stored: Tally; recount: Tally; drifts?: object[] }];
  MergeVideos: [{ oldVideoId: string; newVideoId: string }, Merged];
  MergeUsers: [{ oldUserId: string; newUserId: string }, Merged];
  EraseUser: [{ userId: string }, { idRetainedUntil?: string; warning?: string }];
  PreviewClear: [{ selection: Selection }, { reactions: Int64; videos?: { videoId: string; reactions: Int64 }[] }];
  ClearReactions: [{ selection: Selection }, { removed: Int64; left: Int64; undoDeadline: string }];
  UndoClear: [{ clearId: string; userId?: string }, { restored: Int64; skipped: Int64 }];
  ListClears: [{ userId?: string }, { clears?: Clear[] }];
}

/** Report is the type Report of the Go package regions/status. */
export interface Report {
  problems: { what: string; advice: string }[] | null;
  notes: string[] | null;
  reporter: string;
  regions: { name: string; nodes: NodeReport[] | null }[] | null;
  database: {
    kind: string;
    error?: string;
    warnings?: string[];
    schema_version: number;
    async_slots: number;
    projection_lag_seconds: number;
    pending_erasures: number;
  };
}

export interface NodeReport {
  name: string;
  version: string;
  state: string;
  slots: number;
  health?: { follower?: string; follower_lag_seconds?: number };
}
