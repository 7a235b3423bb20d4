/**
 * Converts the runtime's sandboxes and containers to records. Anything that CRI does not report is stored in a label
 * and annotations, so kubun has no state of its own that a crash could leave behind.
 */
import * as v from "valibot";
import { tryDecodeJson } from "#lib/base/schema/index.ts";
import type { ContainerStatus, SandboxConfig, SandboxStatus } from "../types.ts";
import {
  containerStates,
  type CriContainerStatus,
  type MapEntries,
  type PodSandbox,
  fromMapEntries,
  sandboxStates,
} from "./api.ts";

export const criMetadataKeys = {
  /** Label that marks this node's sandboxes and containers. */
  owner: "runtime.kubun.dev/owner",
  /** Annotation with the SandboxConfig as JSON, which CRI requires again for each container. */
  sandbox: "runtime.kubun.dev/sandbox",
  /** Annotation with the image as written in the pod. */
  image: "runtime.kubun.dev/image",
  stopSignal: "runtime.kubun.dev/stop-signal",
} as const;

export interface SandboxRecord {
  /** Its addresses are those that the runtime reports. */
  readonly status: SandboxStatus;
  readonly config: SandboxConfig;
  /** Undefined if the sandbox is not ready. */
  readonly netnsPath: string | undefined;
}

export interface ContainerRecord {
  readonly status: ContainerStatus;
  readonly logPath: string;
  /** 0 if the container is not running. */
  readonly pid: number;
  /** The configured stop signal, if the runtime ignored it. */
  readonly ignoredStopSignal: string | undefined;
}

/** `info` comes from a verbose status. */
export function sandboxRecordOf(sandbox: PodSandbox, info: MapEntries, ips: readonly string[] = []): SandboxRecord {
  const config = JSON.parse(fromMapEntries(sandbox.annotations)[criMetadataKeys.sandbox]!) as SandboxConfig;
  const { podNamespace, podName, podUid, attempt, labels, annotations } = config;
  const status: SandboxStatus = {
    id: sandbox.id,
    podNamespace,
    podName,
    podUid,
    attempt,
    labels,
    annotations,
    ips,
    state: sandboxStates[sandbox.state] ?? "notReady",
    createdAtMs: millisecondsOf(sandbox.createdAt),
  };
  return { status, config, netnsPath: status.state === "ready" ? netnsPathOf(config, info) : undefined };
}

export function containerRecordOf(sandboxId: string, given: CriContainerStatus, info: MapEntries): ContainerRecord {
  const annotations = fromMapEntries(given.annotations);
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
    image: annotations[criMetadataKeys.image] ?? "",
    imageId: given.imageRef,
    ...(user ? { user: { uid: user.uid, gid: user.gid, groups: user.supplementalGroups } } : {}),
    labels: withoutOwn(given.labels),
    annotations: withoutOwn(given.annotations),
  };
  const ignoredStopSignal = given.stopSignal === 0 ? annotations[criMetadataKeys.stopSignal] : undefined;
  return { status, logPath: given.logPath, pid: pidOf(info), ignoredStopSignal };
}

const ownKeys: ReadonlySet<string> = new Set(Object.values(criMetadataKeys));
const withoutOwn = (entries: MapEntries) => fromMapEntries(entries.filter(({ key }) => !ownKeys.has(key)));

/** Go's zero time is before 1970. */
const millisecondsOf = (nanoseconds: number): number => Math.max(0, Math.floor(nanoseconds / 1e6));

const namespacesSchema = v.object({
  runtimeSpec: v.object({
    linux: v.object({ namespaces: v.array(v.object({ type: v.string(), path: v.optional(v.string()) })) }),
  }),
});

/** CRI-O runs no process for a sandbox unless its containers share a PID namespace. */
function netnsPathOf({ hostNetwork }: SandboxConfig, info: MapEntries): string | undefined {
  if (hostNetwork) return "/proc/self/ns/net";
  const pid = pidOf(info);
  if (pid !== 0) return `/proc/${pid}/ns/net`;
  const spec = tryDecodeJson(namespacesSchema, fromMapEntries(info)["info"])?.runtimeSpec;
  return spec?.linux.namespaces.find(({ type }) => type === "network")?.path;
}

/** The content of `info` is runtime-specific, but containerd and CRI-O both include a container's PID. */
function pidOf(info: MapEntries): number {
  return (JSON.parse(fromMapEntries(info)["info"] ?? "{}") as { readonly pid?: number }).pid ?? 0;
}

/** `2026-01-02T05:04:05.12+02:00` → `2026-01-02T03:04:05.120000000Z`. Go writes local time, without trailing zeros. */
export function normalizeLogTime(time: string): string {
  const [, seconds, fraction = "", zone] = /^(.{19})(?:\.(\d+))?(Z|[+-]\d\d:\d\d)$/.exec(time) ?? [];
  if (seconds === undefined) return time;
  const utc = zone === "Z" ? seconds : new Date(seconds + zone).toISOString().slice(0, 19);
  return `${utc}.${fraction.padEnd(9, "0")}Z`;
}

const runtimeSpecMountsSchema = v.object({
  runtimeSpec: v.object({ mounts: v.array(v.object({ source: v.optional(v.string(), ""), destination: v.string() })) }),
});

/**
 * Reads `ContainerDiskSpace.addedMounts` from a verbose container status. containerd and CRI-O keep these files in
 * directories that are named after the container or its sandbox. /dev/shm counts as memory.
 */
export function addedMountsOf(info: MapEntries, ids: readonly string[]): readonly string[] {
  return (tryDecodeJson(runtimeSpecMountsSchema, fromMapEntries(info)["info"])?.runtimeSpec.mounts ?? [])
    .filter(({ source, destination }) => destination !== "/dev/shm" && ids.some((id) => source.includes(`/${id}/`)))
    .map(({ source }) => source);
}
