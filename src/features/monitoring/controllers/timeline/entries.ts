/** Derives timeline entries from objects. Pure. */
import { releaseOfLabel } from "#api/application/index.ts";
import { findCondition, formatTime, parseTime, workloadOfPod } from "#api/index.ts";
import { shutdownReason } from "#api/kubun/index.ts";
import { problemObjectOf } from "#api/problems/index.ts";
import type { Deployment } from "#api/types/apps.v1.ts";
import type { ConfigMap, Pod } from "#api/types/core.v1.ts";
import { releaseSchema } from "#features/releases/api/index.ts";
import { tryDecodeJson } from "#lib/base/schema/index.ts";
import { historyOwnerOf } from "../../api/query.ts";
import type { TimelineEntry } from "../../api/timeline.ts";

type EntryOf<Type> = Extract<TimelineEntry, { type: Type }>;

const namesMax = 5;
const workloadKinds = ["Deployment", "StatefulSet", "DaemonSet", "CronJob"];
/** The container stopped with its node, which has its own entry. */
const nodeReasons = ["Unknown", "ContainerStatusUnknown", "Fenced", shutdownReason];

/** Returns the failures that are in the status of `pod`, but were not in its `old` version. */
export function crashesOf(pod: Pod, old: Pod | undefined, nowMs: number): readonly EntryOf<"crash">[] {
  const { metadata, status } = pod;
  // A container that is told to stop often exits with an error.
  if (metadata.deletionTimestamp || findCondition(status?.conditions, "DisruptionTarget")?.reason === shutdownReason)
    return [];
  const known = new Set(failuresOf(old).map(({ id }) => id));
  return failuresOf(pod)
    .filter(({ id }) => !known.has(id))
    .map(({ container, exit }) => {
      const [kind = "", name = ""] = historyOwnerOf(pod).split("/");
      const { reason = "Error", message } = status?.reason ? status : exit;
      const time = formatTime(Math.min(nowMs, parseTime(exit.finishedAt) ?? nowMs));
      const object = { kind, name, namespace: metadata.namespace };
      return { type: "crash", time, object, container, exitCode: exit.exitCode, reason, message };
    });
}

function failuresOf(pod: Pod | undefined) {
  const { initContainerStatuses = [], containerStatuses = [] } = pod?.status ?? {};
  // The sidecars of a pod that has succeeded are stopped with a signal.
  if (pod?.status?.phase === "Succeeded") return [];
  return [...initContainerStatuses, ...containerStatuses].flatMap(({ name: container, lastState, state }) =>
    [lastState?.terminated, state?.terminated].flatMap((exit) =>
      exit && (exit.exitCode || exit.reason === "OOMKilled") && !nodeReasons.includes(exit.reason ?? "")
        ? [{ id: `${container}/${exit.finishedAt}/${exit.exitCode}`, container, exit }]
        : [],
    ),
  );
}

/** The time is the server's, because the record's own time is whatever its client wrote. */
export function releaseOf({ metadata, data }: ConfigMap): EntryOf<"release"> | undefined {
  const release = tryDecodeJson(releaseSchema, data?.["release"]);
  if (release === undefined) return undefined;
  const { number, user, status, rollbackTo, message, changes } = release;
  const workloads = changes
    .filter(({ kind }) => workloadKinds.includes(kind))
    .slice(0, namesMax)
    .map((each) => each.name);
  const name = metadata.labels![releaseOfLabel]!.replace(/^(compose|deploy)-/, "");
  const object = { kind: "Application", name, namespace: metadata.namespace };
  return {
    type: "release",
    time: metadata.creationTimestamp!,
    object,
    number,
    user,
    // Older binaries cannot read `Canceled` from a record.
    status: release.request && status === "Interrupted" ? "Canceled" : status,
    workloads,
    rollbackTo,
    message,
  };
}

/** Returns a rollout if the revision has changed. Without an `old` version, its time is an estimate. */
export function rolloutOf(
  deployment: Deployment,
  old: Deployment | undefined,
  nowMs: number,
): EntryOf<"rollout"> | undefined {
  const { metadata, spec, status } = deployment;
  const revision = revisionOf(deployment);
  const time = old ? formatTime(nowMs) : findCondition(status?.conditions, "Progressing")?.lastUpdateTime;
  if (!Number.isSafeInteger(revision) || revision === revisionOf(old) || !time) return undefined;
  const images = (spec?.template?.spec?.containers ?? []).slice(0, namesMax).map(({ image = "" }) => image);
  return { type: "rollout", time, object: problemObjectOf("Deployment", metadata), revision, images };
}

const revisionOf = (deployment: Deployment | undefined): number =>
  Number(deployment?.metadata.annotations?.["deployment.kubernetes.io/revision"]);

/** Returns the `workloads` of a reboot. */
export function workloadNamesOf(pods: readonly Pod[]): readonly string[] {
  const hasClaim = ({ spec }: Pod) => Number(spec?.volumes?.some((each) => each.persistentVolumeClaim) ?? false);
  const names = pods
    .filter(({ status }) => status?.phase === "Running")
    .sort((a, b) => hasClaim(b) - hasClaim(a))
    .map((pod) => `${pod.metadata.namespace}/${workloadOfPod(pod).name}`);
  return [...new Set(names)].slice(0, namesMax);
}
