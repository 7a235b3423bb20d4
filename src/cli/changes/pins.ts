/** Reads why pods cannot leave their node, from the annotation `kubun.dev/pinned-by` on their workloads. */
import { type Client, type ResourceReference, resourceReferences } from "#api/client/index.ts";
import { controllerOf, isReason, type KubeObject, pinnedByAnnotation } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { oneLine } from "../output/text.ts";

const { replicaSets, deployments, statefulSets, jobs } = resourceReferences;
const workloads: readonly ResourceReference<KubeObject>[] = [replicaSets, deployments, statefulSets, jobs];

const reasonLengthMax = 500;

export async function findNodePinnedPods(client: Client, pods: readonly Pod[]): Promise<ReadonlyMap<Pod, string>> {
  const pins = new Map<Pod, string>();
  for (const pod of pods) {
    if (!pod.spec?.affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution) continue;
    const owner = await ownerOf(client, pod);
    const workload = owner?.kind === "ReplicaSet" ? await ownerOf(client, owner) : owner;
    const reason = workload?.metadata.annotations?.[pinnedByAnnotation];
    if (reason) pins.set(pod, oneLine(reason.slice(0, reasonLengthMax)));
  }
  return pins;
}

/** Returns undefined if the object's controller is not a workload, is gone, or may not be read. */
async function ownerOf(client: Client, object: KubeObject): Promise<KubeObject | undefined> {
  const { kind, name = "" } = controllerOf(object) ?? {};
  const resource = workloads.find((each) => each.kind === kind);
  // A tenant can write any text into an owner reference.
  if (resource === undefined || !/^[a-z0-9][a-z0-9.-]{0,252}$/.test(name)) return undefined;
  return client.get(resource, { namespace: object.metadata.namespace, name }).catch((error: unknown) => {
    if (isReason(error, "NotFound", "Forbidden")) return undefined;
    throw error;
  });
}
