/**
 * Reads sandboxes and containers as the runtime reports them. What CRI does not report is in a label and in
 * annotations, so kubun keeps no state of its own that a crash could leave behind.
 */
import type { ContainerStatus, SandboxConfig, SandboxStatus } from "../types.ts";
import {
  containerStates,
  type CriContainerStatus,
  type Entries,
  type PodSandbox,
  recordOf,
  sandboxStates,
} from "./api.ts";

export const keys = {
  /** This label tells this node's sandboxes and containers from others of the same runtime. */
  owner: "runtime.kubun.dev/owner",
  /** This annotation has the SandboxConfig as JSON. CRI wants it again for each container. */
  sandbox: "runtime.kubun.dev/sandbox",
  /** This annotation has the image as the pod names it. */
  image: "runtime.kubun.dev/image",
  stopSignal: "runtime.kubun.dev/stop-signal",
} as const;

export interface SandboxRecord {
  /** The status has no addresses. */
  readonly status: SandboxStatus;
  readonly config: SandboxConfig;
  /** `pid` is the pid of a process in the sandbox's namespaces. It is 0 if the sandbox is not ready. */
  readonly pid: number;
}

export interface ContainerRecord {
  readonly status: ContainerStatus;
  readonly logPath: string;
  /** `pid` is 0 if it is not running. */
  readonly pid: number;
  /** `ignoredStopSignal` is the stop signal of the configuration, if the runtime has ignored it. */
  readonly ignoredStopSignal: string | undefined;
}

/** `info` comes from a verbose status. */
export function sandboxRecordOf(sandbox: PodSandbox, info: Entries): SandboxRecord {
  const config = JSON.parse(recordOf(sandbox.annotations)[keys.sandbox]!) as SandboxConfig;
  const { podNamespace, podName, podUid, attempt, labels, annotations } = config;
  const status: SandboxStatus = {
    id: sandbox.id,
    podNamespace,
    podName,
    podUid,
    attempt,
    labels,
    annotations,
    ips: [],
    state: sandboxStates[sandbox.state] ?? "notReady",
    createdAtMs: millisecondsOf(sandbox.createdAt),
  };
  return { status, config, pid: pidOf(info) };
}

export function containerRecordOf(sandboxId: string, given: CriContainerStatus, info: Entries): ContainerRecord {
  const annotations = recordOf(given.annotations);
  const user = given.user?.linux;
  const status: ContainerStatus = {
    id: given.id,
    sandboxId,
    name: given.metadata?.name ?? "",
    attempt: given.metadata?.attempt ?? 0,
    state: containerStates[given.state] ?? "unknown",
    createdAtMs: millisecondsOf(given.createdAt),
    startedAtMs: millisecondsOf(given.startedAt),
    finishedAtMs: millisecondsOf(given.finishedAt),
    exitCode: given.exitCode,
    signal: 0,
    reason: given.reason,
    message: given.message,
    image: annotations[keys.image] ?? "",
    imageId: given.imageRef,
    ...(user ? { user: { uid: user.uid, gid: user.gid, groups: user.supplementalGroups } } : {}),
    labels: withoutOwn(given.labels),
    annotations: withoutOwn(given.annotations),
  };
  const ignoredStopSignal = given.stopSignal === 0 ? annotations[keys.stopSignal] : undefined;
  return { status, logPath: given.logPath, pid: pidOf(info), ignoredStopSignal };
}

const ownKeys: ReadonlySet<string> = new Set(Object.values(keys));
const withoutOwn = (entries: Entries) => recordOf(entries.filter(({ key }) => !ownKeys.has(key)));

/** Go's zero time is before 1970. */
const millisecondsOf = (nanoseconds: number): number => Math.max(0, Math.floor(nanoseconds / 1e6));

/** CRI leaves `info` to the runtime. containerd and CRI-O both have the process id there. */
function pidOf(info: Entries): number {
  return (JSON.parse(recordOf(info)["info"] ?? "{}") as { readonly pid?: number }).pid ?? 0;
}

/** `2026-01-02T05:04:05.12+02:00` → `2026-01-02T03:04:05.120000000Z`. Go writes local time, without trailing zeros. */
export function normalizeLogTime(time: string): string {
  const [, seconds, fraction = "", zone] = /^(.{19})(?:\.(\d+))?(Z|[+-]\d\d:\d\d)$/.exec(time) ?? [];
  if (seconds === undefined) return time;
  const utc = zone === "Z" ? seconds : new Date(seconds + zone).toISOString().slice(0, 19);
  return `${utc}.${fraction.padEnd(9, "0")}Z`;
}
