/** Finds out whether a node has left its cluster, for an `agent leave` that was interrupted or lost its response. */
import { fetchNodeMembership } from "../common/membership.ts";
import { readNodeFile, writeNodeFile } from "../config/data-directory/node-file.ts";
import { dataPaths } from "../config/data-directory/paths.ts";

/** Returns true if the node has recorded its departure, or if its servers confirm that it is not a member. */
export async function isNodeRemoved(dataDirectory: string): Promise<boolean> {
  const paths = dataPaths(dataDirectory);
  const file = readNodeFile(paths.node);
  if (file === undefined || file.cluster.hasLeft) return file !== undefined;
  const asked = await Promise.allSettled(
    file.cluster.servers.map((peer) => fetchNodeMembership(file, paths, { peer })),
  );
  const answers = asked.flatMap((each) => (each.status === "fulfilled" ? each.value.type : []));
  // `former` means that an administrator or a restore removed the node. Its Node and its volumes are still in use.
  return answers.length > 0 && answers.every((type) => type === "unknown");
}

/** Keeps the node from starting again. Its agent must have stopped. */
export function recordRemoval(dataDirectory: string): void {
  const path = dataPaths(dataDirectory).node;
  const file = readNodeFile(path)!;
  writeNodeFile(path, { ...file, cluster: { ...file.cluster, hasLeft: true } });
}
