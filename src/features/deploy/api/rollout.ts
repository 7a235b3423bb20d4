/** Reads how far a Deployment's newest pods have come. */
import { type Client, resourceReferences } from "#api/client/index.ts";
import { isControlledBy } from "#api/index.ts";
import type { Problem, ProblemCatalog } from "#api/problems/index.ts";
import type { Deployment } from "#api/types/apps.v1.ts";
import type { Pod } from "#api/types/core.v1.ts";
import type { DeployHandle } from "./deploy.ts";

const revisionAnnotation = "deployment.kubernetes.io/revision";
const graceMs = 15_000;

export async function readRollout({ client, clock, namespace, name }: DeployHandle, catalog: ProblemCatalog) {
  const deployment = await client.get(resourceReferences.deployments, { namespace, name });
  const [pods, events, claims] = await Promise.all([
    listNewestPods(client, deployment),
    client.list(resourceReferences.events, { namespace, fieldSelector: "type=Warning" }),
    client.list(resourceReferences.persistentVolumeClaims, { namespace, labelSelector: `app=${name}` }),
  ]);
  const state = { pods, deployments: [deployment], events: events.items, persistentVolumeClaims: claims.items };
  const problems: readonly Problem[] = pods ? catalog.find(state, { nowMs: clock.now(), graceMs }) : [];
  return { deployment, pods, problems };
}

/**
 * Returns the current revision's pods, because the pods of an earlier, broken revision are irrelevant. Returns
 * undefined until the controller has seen the current revision.
 */
async function listNewestPods(client: Client, deployment: Deployment): Promise<readonly Pod[] | undefined> {
  const { name, namespace = "", generation = 0, annotations } = deployment.metadata;
  if ((deployment.status?.observedGeneration ?? 0) < generation) return undefined;
  const selection = { namespace, labelSelector: `app=${name}` };
  const [replicaSets, pods] = await Promise.all([
    client.list(resourceReferences.replicaSets, selection),
    client.list(resourceReferences.pods, selection),
  ]);
  const revisionOf = ({ metadata }: Pick<Pod, "metadata">) => metadata.annotations?.[revisionAnnotation];
  const newest = replicaSets.items.find(
    (each) => isControlledBy(each, deployment) && revisionOf(each) === annotations?.[revisionAnnotation],
  );
  return newest && pods.items.filter((pod) => isControlledBy(pod, newest));
}
