/** Finds how many pods the controllers of a budget's pods want, as upstream's `pkg/controller/disruption` does. */
import { type Informer, objectPath, resourceReferences } from "#api/client/index.ts";
import { controllerOf, type LiveObject } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import type { OwnerReference } from "#api/types/meta.v1.ts";
import { errorMessage } from "#lib/base/index.ts";
import type { ControllerContext } from "../controller.ts";

/** A workload, or its `scale` subresource. */
type Scalable = LiveObject & { readonly spec?: { readonly replicas?: number } };

const scaleTimeoutMs = 10_000;

/**
 * Returns a function that adds up `spec.replicas` of the pods' controllers. Pods without a controller add nothing. The
 * function rejects if a controller is missing or has no `scale` subresource.
 */
export function createScaleReader({ client, informers, kinds, world }: ControllerContext) {
  const cached = new Map<string, Pick<Informer<Scalable>, "get">>([
    ["Deployment", informers.informer(resourceReferences.deployments)],
    ["ReplicaSet", informers.informer(resourceReferences.replicaSets)],
    ["ReplicationController", informers.informer(resourceReferences.replicationControllers)],
    ["StatefulSet", informers.informer(resourceReferences.statefulSets)],
  ]);

  function findCached(namespace: string, { kind, name, uid }: OwnerReference): Scalable | undefined {
    const found = cached.get(kind)?.get(`${namespace}/${name}`);
    if (found?.metadata.uid !== uid) return undefined;
    // During a rollout, the ReplicaSets of a Deployment add up to more than the Deployment wants.
    const above = kind === "ReplicaSet" ? controllerOf(found) : undefined;
    return (above?.kind === "Deployment" && findCached(namespace, above)) || found;
  }

  async function readScale(namespace: string, owner: OwnerReference): Promise<Scalable> {
    const deadline = new AbortController();
    const cancel = world.clock.after(scaleTimeoutMs, () => deadline.abort());
    try {
      await kinds.ready;
      const resource = kinds.findKind(owner);
      if (!resource?.namespaced) throw new Error("no such namespaced kind is served");
      // A pod's author chooses the name, and must not be able to direct the request elsewhere.
      if (!/^\w[\w.:-]*$/.test(owner.name)) throw new Error("the name is invalid");
      const path = objectPath(resource, { namespace, name: owner.name }, "scale");
      const response = await client.raw(path, { headers: { accept: "application/json" }, signal: deadline.signal });
      const scale = (await response.json()) as Scalable;
      if (scale.metadata.uid !== owner.uid) throw new Error("the name now belongs to another object");
      return scale;
    } catch (error) {
      throw new Error(`cannot read the scale of ${owner.kind} ${owner.name}: ${errorMessage(error)}`, { cause: error });
    } finally {
      cancel();
    }
  }

  return async (namespace: string, pods: readonly Pod[]): Promise<number> => {
    const replicas = new Map<string, number>();
    for (const owner of pods.map(controllerOf)) {
      if (owner === undefined || replicas.has(owner.uid)) continue;
      const { metadata, spec } = findCached(namespace, owner) ?? (await readScale(namespace, owner));
      replicas.set(metadata.uid, spec?.replicas ?? 0);
    }
    return replicas.values().reduce((sum, each) => sum + each, 0);
  };
}
