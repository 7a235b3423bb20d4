/** Limits on the API server's queues, bodies and waits. Each comment says what happens at the limit. */
export interface ApiServerLimits {
  /** Maximum request body size. Larger bodies get 413. */
  readonly bodyBytesMax: number;
  /** Maximum body size for requests without credentials. A join request is about 2 KiB. */
  readonly unauthenticatedBodyBytesMax: number;
  /** Maximum total size of all objects. Beyond it, new objects get 403. */
  readonly storeBytesMax: number;
  /**
   * Number of seats, divided among the priority levels. Long lists take up to ten. Watches and streams hold seats only
   * while they start.
   */
  readonly inFlightMax: number;
  /** Maximum wait for a seat. After it, the request gets 429. */
  readonly queueWaitMs: number;
  /** Requests that take longer get 504, except watches, logs and upgraded connections. */
  readonly requestTimeoutMs: number;
  /** How long `close` waits for requests in flight. */
  readonly drainMs: number;
  /** Maximum number of events kept per resource for resuming watches. Older resourceVersions get 410 Expired. */
  readonly watchWindowEvents: number;
  /** Maximum total size of the objects in those events. */
  readonly watchWindowBytes: number;
  /**
   * An event is kept for at least this long and at most twice as long, unless the limits above evict it sooner. The
   * newest 100 events are always kept.
   */
  readonly watchWindowMs: number;
  /** Maximum unread bytes per watch. Beyond it, the watch ends and the client resumes from its last resourceVersion. */
  readonly watchBufferBytesMax: number;
  /** Maximum unread bytes across all watches. Beyond it, the watches that have lagged longest are ended. */
  readonly watchBacklogBytesMax: number;
  /** How long a read waits for the cache to reach a revision before it fails with Timeout. */
  readonly cacheWaitMs: number;
  readonly bookmarkIntervalMs: number;
  /** Retry interval for objects that could not be decrypted. */
  readonly unreadableRetryMs: number;
  /** A watch without timeoutSeconds lasts between one and two times this long, uniformly distributed. */
  readonly watchTimeoutMinMs: number;
  /** Number of keys per store read for a filtered list with a limit. */
  readonly listPageKeys: number;
  /** Responses at least this large are compressed for clients that accept gzip. */
  readonly gzipBytesMin: number;
}

export const defaultLimits: ApiServerLimits = {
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
