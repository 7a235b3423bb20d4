/** Describes runs, and the ranges of their logs that are missing. A run is one container, from its start to its exit. */
import * as v from "valibot";
import { controllerOf, formatTime, type KubeObject } from "#api/index.ts";
import { type Infer, tryDecodeJson } from "#lib/base/schema/index.ts";
import type { ContainerRun } from "#node/kubelet/public.ts";
import { historyOwnerOf, type LogGap, type LogHistoryQuery, logTimeOf, selectsObject } from "../../api/index.ts";

/** A sandbox annotation that holds a `PodOrigin` in JSON. */
export const originAnnotation = "kubun.dev/pod-origin";

/** Owner references are not validated against any kind, so a tenant could make them arbitrarily long. */
const objectLengthMax = 320;
const text = v.pipe(v.string(), v.maxLength(objectLengthMax));

const originSchema = v.object({
  creationTimestamp: v.optional(text),
  namespaceUid: v.optional(text),
  /** See `historyOwnerOf`. */
  object: text,
  /** The pod's direct owner, such as a Job or a ReplicaSet. */
  controller: v.optional(text),
});

type PodOrigin = Infer<typeof originSchema>;

export function podOriginOf(pod: KubeObject, namespaceUid?: string): PodOrigin {
  const controller = controllerOf(pod);
  return {
    creationTimestamp: pod.metadata.creationTimestamp,
    namespaceUid,
    object: historyOwnerOf(pod),
    controller: controller && `${controller.kind}/${controller.name}`.slice(0, objectLengthMax),
  };
}

export interface Run extends PodOrigin {
  readonly id: string;
  readonly pod: string;
  readonly container: string;
  readonly restartCount: number;
  /** All times have the format of `logTimeOf`. */
  readonly startTime: string;
  readonly exit?: { readonly time: string; readonly exitCode: number; readonly reason: string } | undefined;
}

export type Gap = Omit<LogGap, "type" | "node">;

export function describeRun({ sandbox, container }: ContainerRun): Run {
  const { id, name, attempt, state, exitCode, reason, createdAtMs, startedAtMs, finishedAtMs } = container;
  const origin = tryDecodeJson(originSchema, sandbox.annotations[originAnnotation]) ?? {
    creationTimestamp: formatTime(sandbox.createdAtMs),
    object: `Pod/${sandbox.podName}`,
  };
  const startMs = Math.max(createdAtMs, startedAtMs);
  const exit = state === "exited" ? { time: logTimeOf(Math.max(startMs, finishedAtMs)), exitCode, reason } : undefined;
  return {
    ...origin,
    id,
    pod: sandbox.podName,
    container: name,
    restartCount: attempt,
    startTime: logTimeOf(startMs),
    exit,
  };
}

export const gapOfRun = ({ object, startTime, exit }: Run, reason: string, nowMs: number): Gap => ({
  object,
  time: startTime,
  endTime: exit?.time ?? logTimeOf(nowMs),
  reason,
});

/** The extent of a gap whose workload and beginning are unknown. */
export const anythingUntil = (ms: number) => ({ object: "*", time: logTimeOf(0), endTime: logTimeOf(ms) });

export const selectsRun = (query: LogHistoryQuery, { object, controller = object, pod, container }: Run): boolean =>
  (!query.container || query.container === container) &&
  [object, controller, `Pod/${pod}`].some((each) => selectsObject(query, each));

/** A generated name keeps at most this much of its owner's name. */
const generatedPrefixLength = 58;

/** A gap names only a workload, so the workload's pods, Jobs and ReplicaSets are recognized by their names. */
export function selectsGap(query: LogHistoryQuery, { object }: Gap): boolean {
  if (object === "*" || selectsObject(query, object)) return true;
  const prefix = `${object.split("/")[1]}-`.slice(0, generatedPrefixLength);
  return query.objects!.some((each) => {
    const [kind = "", name = prefix] = each.split("/");
    return ["Pod", "Job", "ReplicaSet"].includes(kind) && name.startsWith(prefix);
  });
}
