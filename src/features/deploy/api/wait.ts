import { resourceReferences } from "#api/client/index.ts";
import { isControlledBy, podSummary } from "#api/index.ts";
import type { Deployment } from "#api/types/apps.v1.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { type ReleaseContext, ReleaseError } from "#features/releases/api/index.ts";
import { sleep } from "#lib/base/index.ts";

export interface DeployHandle extends Omit<ReleaseContext, "application"> {
  readonly name: string;
}

const revisionAnnotation = "deployment.kubernetes.io/revision";
/** An application may crash a few times while its database is starting. */
const restartsMax = 3;

/** @throws ReleaseError if the new pods keep failing, or are not available in time */
export async function waitForDeployment(handle: DeployHandle, timeoutMs = 5 * 60_000): Promise<void> {
  const { client, clock, signal, namespace, name } = handle;
  for (const endMs = clock.now() + timeoutMs; clock.now() < endMs; await sleep(clock, 300)) {
    signal.throwIfAborted();
    const deployment = await client.get(resourceReferences.deployments, { namespace, name });
    const pods = await listNewestPods(handle, deployment);
    const { replicas = 0, updatedReplicas = 0, availableReplicas = 0 } = deployment.status ?? {};
    if (pods && [replicas, updatedReplicas, availableReplicas].every((count) => count === deployment.spec.replicas))
      return;
    const failing = pods?.find(({ status }) =>
      status?.containerStatuses?.some(
        ({ ready, restartCount, state }) =>
          (!ready && restartCount >= restartsMax) || state?.waiting?.reason === "ImagePullBackOff",
      ),
    );
    if (failing)
      throw new ReleaseError(`${name} does not start (${podSummary(failing).status}); "agent status" shows why`);
  }
  throw new ReleaseError(`${name} did not become ready in time; "agent status" shows why`);
}

/**
 * Returns the current revision's pods, because the pods of an earlier, broken revision are irrelevant. Returns
 * undefined until the controller has seen the current revision.
 */
export async function listNewestPods(
  { client }: Pick<DeployHandle, "client">,
  deployment: Deployment,
): Promise<readonly Pod[] | undefined> {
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
