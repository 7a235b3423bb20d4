/** Compares the copies that several nodes have of the same volumes. Pure. */
import { directoriesOf, type ReplicationGroup } from "./group.ts";
import type { VolumeCopy } from "./kubelet-routes.ts";

/** What a standby or a former standby has. */
export interface NodeCopies {
  readonly standby: string;
  volumeCopyOf(directory: string): VolumeCopy | undefined;
}

/** Returns the node with the newest copy of the whole set, and the first of equals. A copy is as old as its oldest volume. */
export function newestFor<T extends NodeCopies>(set: ReplicationGroup, nodes: readonly T[]): T | undefined {
  const timeOn = (node: T): string =>
    directoriesOf(set)
      .map((directory) => node.volumeCopyOf(directory)?.copyTime ?? "")
      .toSorted()[0]!;
  return nodes.toSorted((a, b) => timeOn(b).localeCompare(timeOn(a))).find(timeOn);
}
