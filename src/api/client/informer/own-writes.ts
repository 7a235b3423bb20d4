/**
 * Read your own writes. An informer shows a write some time after it was made. A controller that decided from the old
 * state would, for example, create an object twice. So the controller notes the resourceVersion of each write and waits
 * until the informer has reached it (resourceVersions of one resource are ordered, KEP-5504). Upstream counts expected
 * events instead, with a time limit.
 */
import type { Informer } from "../types.ts";

export interface OwnWrites {
  /** `resourceVersion` comes from the answer to a write for `key`. Undefined is ignored. */
  wrote(key: string, resourceVersion: string | undefined): void;
  /** Returns whether the informer shows all writes for `key`. */
  isCaughtUp(key: string): boolean;
  /** The object of `key` does not exist any more. */
  forget(key: string): void;
}

export function createOwnWrites(informer: Pick<Informer<never>, "resourceVersion">): OwnWrites {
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

/** Compares decimal numbers of any length. Empty text is the lowest. */
export function compareResourceVersions(a: string, b: string): number {
  if (a.length !== b.length) return a.length - b.length;
  return a < b ? -1 : a > b ? 1 : 0;
}
