/** The workloads that `agent rollout` works on, with their progress and their revisions. */
import { type Client, type ObjectName, type ResourceReference, resourceReferences } from "#api/client/index.ts";
import { controllerOf, type Draft } from "#api/index.ts";
import type { ControllerRevision, DaemonSet, Deployment, ReplicaSet, StatefulSet } from "#api/types/apps.v1.ts";
import { manifestFlags } from "#cli/arguments/manifests.ts";
import { fetchObjects, resolveTargets, targetObjectName } from "#cli/arguments/targets.ts";
import { openSession, type Session } from "#cli/connection/session.ts";
import { tryEach, UsageError } from "#cli/errors.ts";
import { defineFlags, type OptionsOf } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";
import type { PodTemplateSpec } from "#api/types/core.v1.ts";
import { changeCauseAnnotation } from "#api/application/index.ts";

const { deployments, daemonSets, statefulSets, replicaSets, controllerRevisions } = resourceReferences;

type Workload = Deployment | DaemonSet | StatefulSet;

interface WorkloadTarget {
  readonly resource: ResourceReference<Workload>;
  readonly name: ObjectName;
  /** In lowercase, as in kubectl's messages. */
  readonly kind: string;
}

export const workloadFlags = defineFlags()
  .option("-l, --selector <selector>", "select workloads by label")
  .with(manifestFlags)
  .kubectlConnected();

type WorkloadOptions = OptionsOf<typeof workloadFlags, "selector">;

type Action = (session: Session, target: WorkloadTarget) => Promise<void>;

const revisionAnnotation = "deployment.kubernetes.io/revision";

/** Runs `action` for every named or selected workload, continuing past failures. */
export async function forEachWorkload(
  io: Io,
  words: readonly string[],
  options: WorkloadOptions,
  action: Action,
): Promise<void> {
  const session = await openSession(io, options);
  const targets: WorkloadTarget[] = [];
  for (const target of await resolveTargets(io, session, words, options)) {
    const resource = [deployments, daemonSets, statefulSets].find(({ plural }) => plural === target.resource.plural);
    if (resource === undefined) {
      throw new UsageError(
        `rollout works on deployments, daemonsets and statefulsets, not on ${target.resource.plural}; specify one such as deployment/web`,
      );
    }
    const add = (name: ObjectName) => targets.push({ resource, name, kind: resource.kind.toLowerCase() });
    if (target.name !== undefined) add(targetObjectName(session, { ...target, name: target.name }));
    else
      for (const { metadata } of await fetchObjects(session, target, options))
        add({ name: metadata.name ?? "", namespace: metadata.namespace ?? "" });
  }
  if (targets.length === 0) io.error(`No resources found in ${session.namespace} namespace.\n`);
  await tryEach(targets, (target) => action(session, target));
}

interface RolloutProgress {
  readonly done: boolean;
  readonly message: string;
}

/** Returns the message of kubectl's `rollout status`. Throws if the rollout will not finish by itself. */
export function rolloutProgressOf(workload: Workload): RolloutProgress {
  if (workload.kind !== "DaemonSet" && workload.kind !== "StatefulSet")
    return deploymentProgressOf(workload as Deployment);
  const { kind, metadata, spec, status } = workload as DaemonSet | StatefulSet;
  if (spec?.updateStrategy?.type === "OnDelete")
    throw new UsageError("rollout status is only available for RollingUpdate strategy type");
  const noun = kind === "DaemonSet" ? "daemon set" : "statefulset";
  if ((metadata.generation ?? 0) > (status?.observedGeneration ?? 0))
    return { done: false, message: `Waiting for ${noun} spec update to be observed...` };
  const subject = `${noun} ${JSON.stringify(metadata.name)}`;
  const { wanted = 0, toUpdate = wanted, updated = 0, available = 0 } = podCountsOf(workload);
  const waiting = (why: string) => ({ done: false, message: `Waiting for ${subject} rollout to finish: ${why}...` });
  if (updated < toUpdate) return waiting(`${updated} out of ${toUpdate} new pods have been updated`);
  if (available < wanted) return waiting(`${available} of ${wanted} updated pods are available`);
  return { done: true, message: `${subject} successfully rolled out` };
}

function podCountsOf(workload: Workload) {
  if (workload.kind === "DaemonSet") {
    const { status } = workload as DaemonSet;
    return {
      wanted: status?.desiredNumberScheduled,
      updated: status?.updatedNumberScheduled,
      available: status?.numberAvailable,
    };
  }
  const { spec, status } = workload as StatefulSet;
  const wanted = spec?.replicas ?? 1;
  const toUpdate = wanted - (spec?.updateStrategy?.rollingUpdate?.partition ?? 0);
  return { wanted, toUpdate, updated: status?.updatedReplicas, available: status?.readyReplicas };
}

function deploymentProgressOf(deployment: Deployment): RolloutProgress {
  const name = deployment.metadata.name ?? "";
  const { spec, status = {} } = deployment;
  const wanted = spec?.replicas ?? 1;
  const updated = status.updatedReplicas ?? 0;
  const total = status.replicas ?? 0;
  const available = status.availableReplicas ?? 0;
  const waiting = (why: string) => ({
    done: false,
    message: `Waiting for deployment ${JSON.stringify(name)} rollout to finish: ${why}...`,
  });
  if ((deployment.metadata.generation ?? 0) > (status.observedGeneration ?? 0)) {
    return { done: false, message: "Waiting for deployment spec update to be observed..." };
  }
  const progressing = status.conditions?.find((condition) => condition.type === "Progressing");
  if (progressing?.reason === "ProgressDeadlineExceeded") {
    throw new UsageError(
      `deployment ${JSON.stringify(name)} exceeded its progress deadline; see "agent describe deployment/${name}"`,
    );
  }
  if (updated < wanted) return waiting(`${updated} out of ${wanted} new replicas have been updated`);
  if (total > updated) return waiting(`${total - updated} old replicas are pending termination`);
  if (available < updated) return waiting(`${available} of ${updated} updated replicas are available`);
  return { done: true, message: `deployment ${JSON.stringify(name)} successfully rolled out` };
}

export function throwIfPaused(workload: Workload): void {
  const { metadata, spec } = workload as Deployment;
  if (spec?.paused)
    throw new UsageError(
      `deployment ${JSON.stringify(metadata.name)} is paused; run "agent rollout resume deployment/${metadata.name}" first`,
    );
}

export async function setPaused(
  io: Io,
  words: readonly string[],
  options: WorkloadOptions,
  paused: boolean,
): Promise<void> {
  await forEachWorkload(io, words, options, async (session, { name, kind }) => {
    if (kind !== "deployment") throw new UsageError(`only a deployment can be paused, not a ${kind}`);
    const { spec } = await session.client.get(deployments, name);
    if ((spec?.paused ?? false) === paused) {
      throw new UsageError(`deployments.apps ${JSON.stringify(name.name)} is ${paused ? "already" : "not"} paused`);
    }
    await session.client.patch(
      deployments,
      name,
      { spec: { paused } },
      { type: "strategic", fieldManager: "kubectl-rollout" },
    );
    io.out(`deployment.apps/${name.name} ${paused ? "paused" : "resumed"}\n`);
  });
}

export interface Revision {
  readonly revision: number;
  readonly template: PodTemplateSpec;
  readonly cause: string | undefined;
}

/** A `wanted` of 0 means the previous revision. */
export function findRevision(
  revisions: readonly Revision[],
  wanted: number,
  { kind, name: { name } }: Omit<WorkloadTarget, "resource">,
): Revision {
  const found = wanted === 0 ? revisions.at(-2) : revisions.find((each) => each.revision === wanted);
  if (found) return found;
  throw new UsageError(
    wanted === 0
      ? `no rollout history found for ${kind} ${JSON.stringify(name)}`
      : `unable to find specified revision ${wanted} of ${kind} ${JSON.stringify(name)}; "agent rollout history ${kind}/${name}" lists them`,
  );
}

/** Returns the revisions, oldest first. The last one is current. */
export async function listRevisions(client: Client, workload: Workload): Promise<readonly Revision[]> {
  const { namespace = "", uid } = workload.metadata;
  const resource = workload.kind === "Deployment" ? replicaSets : controllerRevisions;
  const { items } = await client.list<ReplicaSet | ControllerRevision>(resource, { namespace });
  return items
    .filter((each) => controllerOf(each)?.uid === uid)
    .map((each) => {
      const { annotations } = each.metadata;
      // A ControllerRevision holds a patch for its workload.
      const { metadata, spec } = (("data" in each ? each.data : each) as Draft<ReplicaSet>).spec?.template ?? {};
      const revision = Number("revision" in each ? each.revision : annotations?.[revisionAnnotation]);
      return { revision, template: { metadata, spec }, cause: annotations?.[changeCauseAnnotation] };
    })
    .filter(({ revision }) => revision > 0)
    .sort((a, b) => a.revision - b.revision);
}
