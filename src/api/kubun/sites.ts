/** Node metadata for clusters that span several sites. */
import * as v from "valibot";
import type { Node } from "../types/core.v1.ts";
import { canonicalIp } from "#lib/base/index.ts";
import { type ServerPath, uncheckedServerPathsOf } from "./server-paths.ts";

/** Set to `true` by `--remote`. Traffic to and from a remote node is kept to a minimum. */
export const remoteLabel = "kubun.dev/remote";

export const isRemoteNode = ({ metadata }: Pick<Node, "metadata">): boolean =>
  metadata.labels?.[remoteLabel] === "true";

/** Parses the server paths annotation. Malformed entries are dropped, because nodes write the annotation themselves. */
export const serverNetworkPathsOf = (node: Pick<Node, "metadata">): readonly ServerPath[] =>
  uncheckedServerPathsOf(node).filter((path) => v.is(serverPathSchema, path));

const ipSchema = v.custom<string>((each) => typeof each === "string" && canonicalIp(each) === each);
const serverPathSchema = v.object({
  server: v.string(),
  address: ipSchema,
  port: v.pipe(v.number(), v.integer(), v.minValue(1), v.maxValue(0xffff)),
  observedAddress: ipSchema,
  reachableAddress: v.optional(ipSchema),
} satisfies Partial<Record<keyof ServerPath, unknown>>);
