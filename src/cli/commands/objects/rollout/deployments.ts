/** The Deployments that `agent rollout` works on, with their progress and their revisions. */
import { type Client, type ObjectName, resourceReferences } from "#api/client/index.ts";
import { controllerOf } from "#api/index.ts";
import type { Deployment, ReplicaSet } from "#api/types/apps.v1.ts";
import { fetchObjects, targetObjectName, parseResourceTargets } from "#cli/arguments/targets.ts";
import { openSession, type Session } from "#cli/connection/session.ts";
import { throwIfAnyErrors, UsageError } from "#cli/errors.ts";
import { defineFlags, type OptionsOf } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";

const { deployments, replicaSets } = resourceReferences;

export const deploymentFlags = defineFlags()
  .option("-l, --selector <selector>", "select Deployments by label")
  .connected();

type DeploymentOptions = OptionsOf<typeof deploymentFlags, "selector">;

type Action = (session: Session, name: ObjectName) => Promise<void>;

export const revisionAnnotation = "deployment.kubernetes.io/revision";

/** Runs `action` for every named or selected Deployment, continuing past failures. */
export async function forEachDeployment(
  io: Io,
  words: readonly string[],
  options: DeploymentOptions,
  action: Action,
): Promise<void> {
  const session = await openSession(io, options);
  const names: ObjectName[] = [];
  for (const target of await parseResourceTargets(session, words)) {
    const { resource, name } = target;
    if (resource.plural !== "deployments") {
      throw new UsageError(
        `rollout works on deployments, not on ${resource.plural}; specify one such as deployment/web`,
      );
    }
    if (name !== undefined) names.push(targetObjectName(session, { resource, name }));
    else
      for (const { metadata } of await fetchObjects(session, target, options)) {
        names.push({ name: metadata.name ?? "", namespace: metadata.namespace ?? "" });
      }
  }
  if (names.length === 0) io.error(`No resources found in ${session.namespace} namespace.\n`);
  const errors: unknown[] = [];
  for (const name of names) await action(session, name).catch((error: unknown) => errors.push(error));
  throwIfAnyErrors(errors);
}

/** Returns the message of kubectl's `rollout status`. Throws if the progress deadline has passed. */
export function rolloutProgressOf(deployment: Deployment): { readonly done: boolean; readonly message: string } {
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

export const pausedMessage = ({ name }: ObjectName) =>
  `deployment ${JSON.stringify(name)} is paused; run "agent rollout resume deployment/${name}" first`;

export async function setPaused(
  io: Io,
  words: readonly string[],
  options: DeploymentOptions,
  paused: boolean,
): Promise<void> {
  await forEachDeployment(io, words, options, async (session, name) => {
    const { spec } = await session.client.get(deployments, name);
    if ((spec?.paused ?? false) === paused) {
      throw new UsageError(`deployments.apps ${JSON.stringify(name.name)} is ${paused ? "already" : "not"} paused`);
    }
    await session.client.patch(deployments, name, { spec: { paused } }, { type: "strategic" });
    io.out(`deployment.apps/${name.name} ${paused ? "paused" : "resumed"}\n`);
  });
}

export interface Revision {
  readonly revision: number;
  readonly replicaSet: ReplicaSet;
}

export const missingRevisionMessage = (revision: number, name: string) =>
  `unable to find specified revision ${revision} of deployment ${JSON.stringify(name)}; ` +
  `"agent rollout history deployment/${name}" lists them`;

/** A `wanted` of 0 means the previous revision. */
export function findRevision(revisions: readonly Revision[], present: number, wanted: number, name: string): Revision {
  const before = revisions.filter((each) => each.revision !== present).at(-1);
  const found = wanted === 0 ? before : revisions.find((each) => each.revision === wanted);
  if (found) return found;
  throw new UsageError(
    wanted === 0
      ? `no rollout history found for deployment ${JSON.stringify(name)}`
      : missingRevisionMessage(wanted, name),
  );
}

/** Returns the revisions, oldest first. */
export async function listRevisions(client: Client, deployment: Deployment): Promise<readonly Revision[]> {
  const { namespace = "", uid } = deployment.metadata;
  const { items } = await client.list(replicaSets, { namespace });
  return items
    .filter((replicaSet) => controllerOf(replicaSet)?.uid === uid)
    .map((replicaSet) => ({ revision: Number(replicaSet.metadata.annotations?.[revisionAnnotation] ?? 0), replicaSet }))
    .filter(({ revision }) => revision > 0)
    .sort((a, b) => a.revision - b.revision);
}
