/** Checks the options, which callers in JavaScript pass without a compiler. */
import type { ClusterOptions, NodeOptions } from "./types.ts";

const clusterKeys: readonly (keyof ClusterOptions)[] = [
  "nodes",
  "servers",
  "images",
  "otherImages",
  "paused",
  "startTime",
  "seed",
  "onLog",
  "onMessage",
];
const nodeKeys: readonly (keyof NodeOptions)[] = ["name", "labels", "cpus", "memoryBytes"];

/** Returns the settings of each node. Throws a TypeError or a RangeError. */
export function nodesOf(options: ClusterOptions): readonly NodeOptions[] {
  refuseUnknownKeys(options, clusterKeys);
  const { servers = 1, nodes = servers } = options;
  const count = typeof nodes === "number" ? nodes : nodes.length;
  if (!Number.isInteger(count) || !Number.isInteger(servers) || servers < 1 || servers > count) {
    throw new RangeError(`${count} nodes cannot include ${servers} servers; a cluster needs at least one of each`);
  }
  if (typeof nodes === "number") return Array.from({ length: nodes }, () => ({}));
  for (const node of nodes) checkNodeOptions(node);
  return nodes;
}

export const checkNodeOptions = (options: NodeOptions): void => refuseUnknownKeys(options, nodeKeys);

function refuseUnknownKeys(options: object, known: readonly string[]): void {
  const unknown = Object.keys(options).find((key) => !known.includes(key));
  if (unknown !== undefined) throw new TypeError(`there is no option ${unknown}, only ${known.join(", ")}`);
}
