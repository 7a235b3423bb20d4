/**
 * Read-your-writes tracking. An informer sees a write only after a delay, and a controller that acts on the stale state
 * might, for example, create an object twice. The controller therefore records each write's resourceVersion and waits
 * for the informer to reach it (a resource's resourceVersions are ordered, KEP-5504). Upstream uses expectations
 * instead, which count events and time out.
 */
import type { Informer } from "../types.ts";

export interface WriteTracker {
  /** Records the resourceVersion returned by a write for `key`. Ignores undefined. */
  wrote(key: string, resourceVersion: string | undefined): void;
  /** Reports whether the informer has seen all writes for `key`. */
  isCaughtUp(key: string): boolean;
  /** Call this when the object no longer exists. */
  forget(key: string): void;
}

export function createWriteTracker(informer: Pick<Informer<never>, "resourceVersion">): WriteTracker {
  const newest = new Map<string, string>();
  return {
    wrote(key, resourceVersion) {
      if (!resourceVersion) return;
      const known = newest.get(key);
      if (known === undefined || compareResourceVersions(known, resourceVersion) < 0) newest.set(key, resourceVersion);
    },
    isCaughtUp(key) {
      const version = newest.get(key);
      if (version === undefined) return true;
      if (compareResourceVersions(informer.resourceVersion, version) < 0) return false;
      newest.delete(key);
      return true;
    },
    forget: (key) => void newest.delete(key),
  };
}

/** Compares decimal numbers of any length. The empty string sorts first. */
export function compareResourceVersions(a: string, b: string): number {
  if (a.length !== b.length) return a.length - b.length;
  return a < b ? -1 : a > b ? 1 : 0;
}
