/** Flags for static pods and graceful node shutdown, named as in the upstream kubelet. */
import { resolve } from "node:path";
import type { ShutdownPeriod } from "#node/kubelet/index.ts";
import { ConfigError } from "../config-error.ts";
import type { NodeFlag } from "./node-flag.ts";
import * as read from "./read-flag.ts";

export const defaultShutdownMs = 60_000;

export const podFlags = {
  manifestDirectory: {
    flag: "--pod-manifest-path <dir>",
    description: "directory of static pod manifests, which run even without an API server",
    read: (text: string) => resolve(text),
  },
  shutdownPeriodMs: {
    flag: "--shutdown-grace-period <time>",
    description: 'the longest time that a shutdown or "agent stop" waits for pods to stop',
    default: `${defaultShutdownMs / 1000}s`,
    read: read.duration(0),
  },
  criticalShutdownPeriodMs: {
    flag: "--shutdown-grace-period-critical-pods <time>",
    description: "final part of the shutdown grace period, reserved for critical pods; a quarter of it by default",
    isRare: true,
    read: read.duration(0),
  },
  shutdownPeriodsByPriority: {
    flag: "--shutdown-grace-period-by-pod-priority <times>",
    description: "shutdown grace periods by pod priority, such as 0=30s,100000=10s; replaces the two flags above",
    isRare: true,
    readList: (texts) => texts,
  },
} as const satisfies Readonly<Record<string, NodeFlag>>;

const criticalPriority = 2_000_000_000;

export const totalShutdownMs = (periods: readonly ShutdownPeriod[]): number =>
  periods.reduce((sum, { periodMs }) => sum + periodMs, 0);

export function shutdownPeriods(values: {
  readonly shutdownPeriodMs: number;
  readonly criticalShutdownPeriodMs: number | undefined;
  readonly shutdownPeriodsByPriority: readonly string[];
}): readonly ShutdownPeriod[] {
  const { shutdownPeriodMs: allMs, shutdownPeriodsByPriority: listed } = values;
  if (listed.length > 0) return listed.map(readPeriod);
  const criticalMs = values.criticalShutdownPeriodMs ?? allMs / 4;
  if (criticalMs > allMs) {
    throw new ConfigError("--shutdown-grace-period-critical-pods must not exceed --shutdown-grace-period");
  }
  return [
    { priority: 0, periodMs: allMs - criticalMs },
    { priority: criticalPriority, periodMs: criticalMs },
  ];
}

const byPriority = "--shutdown-grace-period-by-pod-priority";

function readPeriod(text: string): ShutdownPeriod {
  const [, priority, time] = /^(-?\d+)=(.*)$/.exec(text) ?? [];
  if (time === undefined)
    throw new ConfigError(`${byPriority} ${JSON.stringify(text)}: expected a value like 1000=30s`);
  return { priority: Number(priority), periodMs: read.duration(0)(time, byPriority) };
}
