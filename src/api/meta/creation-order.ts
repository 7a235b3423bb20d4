import type { KubeObject } from "./object.ts";

/** Sorts oldest first. Timestamps have one-second resolution, so namespace and name break ties. */
export function compareByCreationTime({ metadata: a }: KubeObject, { metadata: b }: KubeObject): number {
  return (
    compare(a.creationTimestamp, b.creationTimestamp) || compare(a.namespace, b.namespace) || compare(a.name, b.name)
  );
}

const compare = (a = "", b = ""): number => (a < b ? -1 : a > b ? 1 : 0);
