/** Node metadata for clusters that span several sites. */
import type { Node } from "../types/core.v1.ts";
import { canonicalIp } from "#lib/base/index.ts";
import { type ServerPath, uncheckedServerPathsOf } from "./server-paths.ts";

/** Set to `true` by `--remote`. Traffic to and from a remote node is kept to a minimum. */
export const remoteLabel = "kubun.dev/remote";

export const isRemote = ({ metadata }: Pick<Node, "metadata">): boolean => metadata.labels?.[remoteLabel] === "true";

/** Parses the server paths annotation. Malformed entries are dropped, because nodes write the annotation themselves. */
export const serverPathsOf = (node: Pick<Node, "metadata">): readonly ServerPath[] =>
  uncheckedServerPathsOf(node).filter(isWellFormed);

const isWellFormed = ({
  server,
  address,
  port,
  observedAddress,
  reachableAddress = observedAddress,
}: ServerPath): boolean =>
  typeof server === "string" &&
  [address, observedAddress, reachableAddress].every(
    (each) => typeof each === "string" && canonicalIp(each) === each,
  ) &&
  Number.isInteger(port) &&
  port > 0 &&
  port <= 0xffff;
