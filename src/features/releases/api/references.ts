import { type ResourceReference, resourceReferences } from "#api/client/index.ts";
import { type Draft, type KubeObject, podTemplateOf, selectorFromLabels, selectorMatches } from "#api/index.ts";
import type { NetworkPolicy } from "#api/types/networking.v1.ts";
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

/** Returns the NetworkPolicies among `objects` that select no pod and no workload's template. */
export async function findUnusedPolicies(
  { client, namespace }: ReleaseContext,
  objects: readonly KubeObject[],
): Promise<readonly KubeObject[]> {
  const policies: readonly Draft<NetworkPolicy>[] = objects.filter(({ kind }) => kind === "NetworkPolicy");
  if (policies.length === 0) return [];
  const { pods, deployments, daemonSets, jobs, cronJobs } = resourceReferences;
  const lists = await Promise.all(
    [pods, deployments, daemonSets, jobs, cronJobs].map((each) => client.list<KubeObject>(each, { namespace })),
  );
  const users = lists.flatMap(({ items }) => items).filter(({ metadata }) => !metadata.deletionTimestamp);
  const labels = users.map((each) => (podTemplateOf(each) ?? each).metadata?.labels);
  return policies.filter(
    ({ spec }) => !labels.some((each) => selectorMatches(selectorFromLabels(spec?.podSelector?.matchLabels), each)),
  );
}
