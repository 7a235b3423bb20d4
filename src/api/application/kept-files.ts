/**
 * How the containers of a Compose service keep their own files when their pods are replaced
 * (docs/internals/runtime.md#kept-files). Pure.
 */
import type { KubeObject } from "#api/meta/object.ts";
import type { DaemonSet, Deployment } from "../types/apps.v1.ts";
import type { Job } from "../types/batch.v1.ts";
import type { Pod } from "../types/core.v1.ts";
import { composeProjectLabel } from "./releases.ts";

/**
 * On a pod template: the earlier pods whose files its pods take over, as comma-separated `UID@NODE`. A Job's template is
 * immutable, so a stopped Job has the annotation itself.
 */
export const filesFromAnnotation = "kubun.dev/files-from";

/** On a Node: the comma-separated UIDs of the pods whose files it must keep for their successors. */
export const keptFilesAnnotation = "kubun.dev/kept-files";

/** On a pod: the `containerID` of an exited container that must run again, although its options prevent a restart. */
export const startExitedAnnotation = "kubun.dev/start-exited";

/** The one-off and scheduled runs of a service lack this label. */
const composeServiceLabel = "compose.kubun.dev/service";

export interface Predecessor {
  readonly uid: string;
  readonly node: string;
}

/** Limits the size of both lists. */
export const predecessorsMax = 1000;

type Annotated = { readonly metadata?: { readonly annotations?: Readonly<Record<string, string>> | undefined } };

/** Returns what pods must have in common to share files, or undefined if the pod's containers always start afresh. */
export function filesScopeOf({ metadata: { namespace, labels = {} }, spec }: Pod): string | undefined {
  const { [composeProjectLabel]: project, [composeServiceLabel]: service } = labels;
  // A new user namespace would not own the files.
  return project && service && spec.hostUsers !== false ? [namespace, project, service].join("/") : undefined;
}

const listOf = (object: Annotated | undefined): string | undefined =>
  object?.metadata?.annotations?.[filesFromAnnotation];

/** Skips malformed entries. */
export function predecessorsOf(object: Annotated | undefined): readonly Predecessor[] {
  return (listOf(object)?.split(",", predecessorsMax) ?? []).flatMap((entry) => {
    const [, uid, node] = /^([\w-]{1,36})@([\w.-]{1,253})$/.exec(entry) ?? [];
    return uid === undefined ? [] : [{ uid, node: node! }];
  });
}

export const formatPredecessors = (all: readonly Predecessor[]): string =>
  [...new Set(all.map(({ uid, node }) => `${uid}@${node}`))].slice(0, predecessorsMax).join();

/** Returns the part of a workload that has the current list. */
const holderOf = (workload: KubeObject): Annotated | undefined =>
  workload.kind === "Job" && listOf(workload) !== undefined
    ? workload
    : (workload as Partial<Deployment>).spec?.template;

export const workloadPredecessorsOf = (workload: KubeObject): readonly Predecessor[] =>
  predecessorsOf(holderOf(workload));

/** Returns true if the pod was created with the same list as `other`. */
export const hasSamePredecessors = (pod: Pod, other: Annotated | undefined): boolean => listOf(pod) === listOf(other);

/**
 * Returns the predecessors whose files no pod has taken yet. A node hands out files in the order of the list. Once all
 * replicas have started, the rest have moved or were scaled away.
 */
export function waitingPredecessorsOf(workload: KubeObject, pods: readonly Pod[]): readonly Predecessor[] {
  const heirs = pods.filter((pod) => hasSamePredecessors(pod, holderOf(workload)) && hasCreatedContainer(pod));
  const { spec, status } = workload as Partial<Deployment & Job & DaemonSet>;
  const desired = spec?.replicas ?? spec?.completions ?? status?.desiredNumberScheduled;
  if (desired && heirs.length >= desired) return [];
  const byNode = Map.groupBy(workloadPredecessorsOf(workload), ({ node }) => node);
  return [...byNode].flatMap(([node, own]) => own.slice(heirs.filter(({ spec }) => spec.nodeName === node).length));
}

export const hasCreatedContainer = ({ status }: Pod): boolean =>
  status?.containerStatuses?.some(({ containerID }) => containerID) ?? false;

/** A container's ID starts with its runtime's name, so this needs no permission for nodes. A simulation has no files. */
export const hasForgetfulRuntime = ({ status }: Pod): boolean =>
  status?.containerStatuses?.some(({ containerID }) => containerID && !/^(embedded|simulated):/.test(containerID)) ??
  false;
