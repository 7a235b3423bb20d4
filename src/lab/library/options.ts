/** Validates options at run time, because JavaScript callers have no type checking. */
import { checkDns1123Subdomain } from "#api/index.ts";
import type { ClusterOptions, NodeOptions } from "./types.ts";

const clusterKeys: readonly (keyof ClusterOptions)[] = [
  "nodes",
  "servers",
  "images",
  "defaultImage",
  "paused",
  "startTime",
  "seed",
  "onLog",
  "onMessage",
];
const nodeKeys: readonly (keyof NodeOptions)[] = ["name", "labels", "cpus", "memoryBytes"];

/** Returns the settings of each node. Throws a TypeError or a RangeError. */
export function resolveNodeOptions(options: ClusterOptions): readonly NodeOptions[] {
  refuseUnknownKeys(options, clusterKeys);
  checkImages(options);
  const { servers = 1, nodes = servers, startTime } = options;
  // Avoid `instanceof`, because a test's fake timers replace the Date class.
  if (startTime !== undefined && !Number.isFinite(startTime.getTime?.()))
    throw new TypeError("startTime must be a valid Date");
  const count = typeof nodes === "number" ? nodes : nodes.length;
  if (!Number.isInteger(count) || !Number.isInteger(servers) || servers < 1 || servers > count) {
    throw new RangeError(`${count} nodes cannot include ${servers} servers; a cluster needs at least one of each`);
  }
  if (typeof nodes === "number") return Array.from({ length: nodes }, () => ({}));
  for (const node of nodes) checkNodeOptions(node);
  return nodes;
}

export function checkNodeOptions(options: NodeOptions): void {
  refuseUnknownKeys(options, nodeKeys);
  const { name, cpus, memoryBytes } = options;
  const [problem] = name === undefined ? [] : checkDns1123Subdomain(name);
  if (problem) throw new RangeError(`a node cannot be called "${name}": ${problem}`);
  for (const [key, value] of Object.entries({ cpus, memoryBytes })) {
    if (value !== undefined && !(Number.isFinite(value) && value > 0))
      throw new RangeError(`${key} must be a positive number, not ${value}`);
  }
}

function checkImages({ images, defaultImage = "missing" }: ClusterOptions): void {
  const listed = typeof images === "function" ? {} : images;
  for (const [name, image] of Object.entries({ ...listed, defaultImage })) {
    if (typeof image !== "function" && image !== "missing")
      throw new TypeError(`the image ${name} must be a function, or "missing"`);
  }
}

function refuseUnknownKeys(options: object, known: readonly string[]): void {
  const unknown = Object.keys(options).find((key) => !known.includes(key));
  if (unknown !== undefined) throw new TypeError(`unknown option ${unknown}; the options are ${known.join(", ")}`);
}
