/** Finds the objects that the user created, for a share link. */
import { apiVersionOf, type Client, discoverResources } from "#api/client/index.ts";
import type { KubeObject } from "#api/index.ts";
import type { Service } from "#api/types/core.v1.ts";
import { lookupTable } from "#lib/base/index.ts";

/** Field managers of the built-in kubectl, curl, the dashboard and `cluster.apply`. */
const ownManagers = /^(kubectl.*|curl|kubun|kubun-dashboard)$/;
/** Other objects depend on these kinds, so they come first. */
const firstKinds = ["CustomResourceDefinition", "Namespace", "Node", "ServiceAccount"];

/** Returns manifests in an order that a new cluster accepts. */
export async function exportUserObjects(client: Client): Promise<KubeObject[]> {
  const { resources } = await discoverResources(client);
  const listable = resources.filter(({ verbs, kind }) => verbs.includes("patch") && kind !== "Event");
  const objects: KubeObject[] = [];
  for (const [resource] of Map.groupBy(listable, ({ group, plural }) => `${plural}.${group}`).values()) {
    const { items } = await client.list(resource);
    objects.push(...items.filter(isOwn).map((each) => manifestOf({ ...each, apiVersion: apiVersionOf(resource) })));
  }
  const rankOf = ({ kind = "" }: KubeObject) =>
    firstKinds.includes(kind) ? firstKinds.indexOf(kind) : firstKinds.length;
  return objects.sort((a, b) => rankOf(a) - rankOf(b));
}

const isOwn = ({ metadata: { managedFields, ownerReferences, deletionTimestamp } }: KubeObject): boolean =>
  !ownerReferences?.length &&
  !deletionTimestamp &&
  !!managedFields?.some(({ manager = "" }) => ownManagers.test(manager));

/** Omits cluster-assigned fields, because another cluster would assign different values. */
function manifestOf(object: KubeObject): KubeObject {
  const { status: _, metadata, ...rest } = object as KubeObject & { status?: unknown };
  const { name, namespace } = metadata;
  const annotations = without(metadata.annotations, /^(pv|volume|volume\.beta|deployment)\.kubernetes\.io\//);
  const manifest = { ...rest, metadata: { name, namespace, labels: metadata.labels, annotations } };
  return { ...manifest, ...chosenFields[object.kind!]?.(object as never) };
}

type Fields = Readonly<Record<string, unknown>>;
interface WithSpec {
  readonly spec: Fields;
}

const chosenFields = lookupTable<(object: never) => object>({
  Service: ({ spec }: Service) =>
    spec?.clusterIP === "None" ? {} : { spec: without(spec as Fields, /^clusterIPs?$/) },
  PersistentVolumeClaim: ({ spec }: WithSpec) => ({ spec: without(spec, /^volumeName$/) }),
  Node: ({ spec }: WithSpec) => ({ spec: without(spec, /^podCIDRs?$/) }),
  Job({ spec, metadata }: KubeObject & { readonly spec: { readonly template: KubeObject } }) {
    const generated = /(controller-uid|job-name)$/;
    const { template } = spec;
    const labels = without(template.metadata.labels, generated);
    return {
      metadata: { name: metadata.name, namespace: metadata.namespace, labels: without(metadata.labels, generated) },
      spec: { ...without(spec, /^selector$/), template: { ...template, metadata: { ...template.metadata, labels } } },
    };
  },
});

const without = <T>(fields: Readonly<Record<string, T>> | undefined, keys: RegExp): Record<string, T> | undefined =>
  fields && Object.fromEntries(Object.entries(fields).filter(([key]) => !keys.test(key)));
