/** Bounds of the API server's queues, bodies and waits. Each says what happens when it is reached. */
export interface Limits {
  /** Larger request bodies are refused with 413. */
  readonly bodyBytesMax: number;
  /** The same limit for requests without credentials. A join request has about 2 KiB. */
  readonly unauthenticatedBodyBytesMax: number;
  /** When all objects together have this size, new ones are refused with 403. */
  readonly storeBytesMax: number;
  /**
   * This many seats for requests are shared out among priority levels. Long lists take up to ten; watches and streams
   * take seats only at their start.
   */
  readonly inFlightMax: number;
  /** A request that waits longer for a seat is refused with 429. */
  readonly queueWaitMs: number;
  /** Requests that take longer get 504, except watches, logs and upgraded connections. */
  readonly requestTimeoutMs: number;
  /** `drainMs` says how long `close` waits for requests in flight. */
  readonly drainMs: number;
  /** This many events are kept per resource, and watches resume from them. Older resourceVersions get 410 Expired. */
  readonly watchWindowEvents: number;
  /** `watchWindowBytes` bounds the total size of the objects in these events. */
  readonly watchWindowBytes: number;
  /** Within these bounds, an event is kept for this time, and at most twice as long. The newest 100 stay. */
  readonly watchWindowMs: number;
  /** A watch with more unread bytes is ended. The client resumes it from its last resourceVersion. */
  readonly watchBufferBytesMax: number;
  /** All watches together have at most this many unread bytes. Beyond it, those end that have lagged for the longest time. */
  readonly watchBacklogBytesMax: number;
  /** `cacheWaitMs` says how long a read waits for the cache to reach a revision before it answers Timeout. */
  readonly cacheWaitMs: number;
  readonly bookmarkIntervalMs: number;
  /** `unreadableRetryMs` says how often objects that could not be decrypted are tried again. */
  readonly unreadableRetryMs: number;
  /** A watch without timeoutSeconds lasts between this time and twice this time, uniformly distributed. */
  readonly watchTimeoutMinMs: number;
  /** Reads of the store behind one filtered, limited list fetch this many keys at a time. */
  readonly listPageKeys: number;
  /** Responses at least this large are compressed for clients that accept gzip. */
  readonly gzipBytesMin: number;
}

export const defaultLimits: Limits = {
  bodyBytesMax: 3 * 1024 * 1024,
  unauthenticatedBodyBytesMax: 8 * 1024,
  storeBytesMax: Infinity,
  inFlightMax: 100,
  queueWaitMs: 15_000,
  requestTimeoutMs: 60_000,
  drainMs: 1_000,
  watchWindowEvents: 8192,
  watchWindowBytes: 32 * 1024 * 1024,
  watchWindowMs: 180_000,
  watchBufferBytesMax: 16 * 1024 * 1024,
  watchBacklogBytesMax: 128 * 1024 * 1024,
  cacheWaitMs: 3_000,
  bookmarkIntervalMs: 60_000,
  unreadableRetryMs: 2_000,
  watchTimeoutMinMs: 30 * 60_000,
  listPageKeys: 2_000,
  gzipBytesMin: 128 * 1024,
};
