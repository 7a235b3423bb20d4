/** Server-side apply of manifests. */
import {
  apiVersionOf,
  type Client,
  discoverResources,
  type ResourceReference,
  resourceReferences,
} from "#api/client/index.ts";
import { type KubeObject, parseYamlDocuments } from "#api/index.ts";
import { isJsonObject } from "#lib/base/index.ts";

export interface ApplyOptions {
  readonly client: Client;
  readonly namespace: string;
  /** Resolves when the controllers have reacted: a new CRD is then served, and a new namespace has its ServiceAccount. */
  readonly settle: () => Promise<void>;
}

/** All documents are read before the first is sent. */
export async function applyManifests(
  manifests: unknown,
  { client, namespace, settle }: ApplyOptions,
): Promise<KubeObject[]> {
  const applied: KubeObject[] = [];
  for (const object of objectsIn(typeof manifests === "string" ? parseYamlDocuments(manifests) : manifests)) {
    const resource = await resourceOf(client, object);
    const { metadata } = object;
    const name = {
      name: metadata.name!,
      namespace: resource.namespaced ? (metadata.namespace ?? namespace) : undefined,
    };
    const options = { type: "apply", force: true, fieldManager: "kubun", fieldValidation: "Strict" } as const;
    applied.push(await client.patch(resource, name, object, options));
    await settle();
  }
  return applied;
}

function objectsIn(value: unknown): KubeObject[] {
  if (value === null || value === undefined) return [];
  if (Array.isArray(value)) return value.flatMap(objectsIn);
  if (isJsonObject(value) && String(value["kind"]).endsWith("List") && "items" in value)
    return objectsIn(value["items"]);
  const { apiVersion, kind, metadata } = value as Partial<KubeObject>;
  if (apiVersion && kind && metadata?.name) return [value as KubeObject];
  throw new TypeError(`a manifest needs apiVersion, kind and metadata.name: ${JSON.stringify(value).slice(0, 200)}`);
}

async function resourceOf(client: Client, { apiVersion, kind }: KubeObject): Promise<ResourceReference<KubeObject>> {
  const matches = (each: ResourceReference<KubeObject>) => each.kind === kind && apiVersionOf(each) === apiVersion;
  const found =
    Object.values(resourceReferences).find(matches) ?? (await discoverResources(client)).resources.find(matches);
  if (found) return found;
  throw new Error(`the cluster has no kind ${kind} in ${apiVersion}; apply its CustomResourceDefinition first`);
}
