import { type ResourceReference, resourceReferences } from "#api/client/index.ts";
import type { KubeObject } from "#api/index.ts";
import type { ReleaseContext } from "./context.ts";
import { listReleases } from "./history.ts";
import { referencedBy } from "./manifests.ts";

const consumers: readonly ResourceReference<KubeObject>[] = [
  resourceReferences.pods,
  resourceReferences.deployments,
  resourceReferences.replicaSets,
  resourceReferences.replicationControllers,
  resourceReferences.statefulSets,
  resourceReferences.daemonSets,
  resourceReferences.controllerRevisions,
  resourceReferences.jobs,
  resourceReferences.cronJobs,
  resourceReferences.ingresses,
];

/**
 * Returns those of the Secrets and ConfigMaps that no pod, workload, workload revision, Ingress or release needs.
 *
 * @param isRemoved whether an object only awaits the garbage collector
 */
export async function findUnusedConfigs(
  context: ReleaseContext,
  configs: readonly KubeObject[],
  isRemoved: (consumer: KubeObject) => boolean = () => false,
): Promise<readonly KubeObject[]> {
  const { client, namespace } = context;
  if (configs.length === 0) return [];
  const retained = new Set((await listReleases(context)).flatMap(({ configNames }) => configNames));
  const candidates = configs.filter(({ metadata }) => !retained.has(metadata.name!));
  if (candidates.length === 0) return [];
  const lists = await Promise.all(consumers.map((resource) => client.list(resource, { namespace })));
  const isReferenced = referencedBy(lists.flatMap(({ items }) => items.filter((each) => !isRemoved(each))));
  return candidates.filter((each) => !isReferenced(each));
}
