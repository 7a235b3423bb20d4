/** Fills a namespace with hostile objects, as a user with `edit`. */
import { expect } from "bun:test";
import { type Client, type ResourceReference, resourceReferences } from "#api/client/index.ts";
import { groupVersion, isReason, type KubeObject } from "#api/index.ts";
import type { UntypedJson } from "../../fuzz/objects.ts";
import { isLongRun } from "../../support/long-run.ts";
import type { HostileObjects } from "./hostile-objects.ts";

/** It sorts before the victim's, so that a command which stops at a bad object never reaches the victim. */
export const hostileNamespace = "preview";

/** Per kind, unless the quota ends sooner. */
const copiesMax = isLongRun ? 1000 : 60;

type Resource = ResourceReference<KubeObject>;

/** Returns the preferred version of every resource that can be listed. */
export async function discoverResources(client: Client): Promise<Resource[]> {
  const read = async (path: string): Promise<UntypedJson> => (await client.raw(path)).json();
  const groups = [{ name: "", preferredVersion: { version: "v1" } }, ...(await read("/apis")).groups];
  const lists = groups.map(async ({ name: group, preferredVersion: { version } }) => {
    const resources: UntypedJson[] = (await read(group ? `/apis/${group}/${version}` : "/api/v1")).resources;
    return resources
      .filter(({ verbs }) => verbs.includes("list"))
      .map(({ name: plural, kind, namespaced }) => ({ group, version, plural, kind, namespaced }));
  });
  return (await Promise.all(lists)).flat();
}

/** Returns everything that the client may list in a namespace and at the cluster's scope. */
export async function readEverything(client: Client, namespace: string): Promise<KubeObject[]> {
  const objects: KubeObject[] = [];
  for (const resource of await discoverResources(client)) {
    try {
      objects.push(...(await client.list(resource, resource.namespaced ? { namespace } : {})).items);
    } catch (error) {
      if (!isReason(error, "Forbidden")) throw error;
    }
  }
  return objects;
}

/** Returns the resources that `edit` may create. */
export async function editableResources(administrator: Client): Promise<Resource[]> {
  const { rules = [] } = await administrator.get(resourceReferences.clusterRoles, { name: "edit" });
  return (await discoverResources(administrator)).filter(({ group, plural }) =>
    rules.some(
      ({ verbs, apiGroups, resources }) =>
        verbs.includes("create") && apiGroups?.includes(group) && resources?.includes(plural),
    ),
  );
}

/** Fails if a kind or a key has not reached the namespace, so that the attack cannot become vacuous. */
export async function fillHostileNamespace(
  tenant: Client,
  resources: readonly Resource[],
  hostile: HostileObjects,
): Promise<void> {
  const created: KubeObject[] = [];
  const resourceOf = ({ kind, apiVersion }: UntypedJson) =>
    resources.find((each) => each.kind === kind && groupVersion(each) === apiVersion);
  const modelsOf = (kind: string) => hostile.models(kind).filter(resourceOf);
  /** Returns the reason for a refusal. */
  const create = async (object: UntypedJson): Promise<string | undefined> => {
    const resource = resourceOf(object);
    if (resource === undefined) return "edit may not create this kind";
    object.metadata.namespace = hostileNamespace;
    for (const reference of [object.involvedObject, object.regarding].filter(Boolean))
      reference.namespace = hostileNamespace;
    try {
      created.push(await tenant.create(resource, object));
      return undefined;
    } catch (error) {
      if (!isReason(error, "Invalid", "Forbidden", "BadRequest", "AlreadyExists", "RequestEntityTooLarge")) throw error;
      return (error as Error).message;
    }
  };
  /** Drops the keys that the server objects to. */
  const createWithKeys = async (model: UntypedJson, keys: readonly string[]): Promise<void> => {
    const refusal = await create(hostile.withKeys(model, keys));
    if (refusal === undefined || keys.length === 0) return;
    const others = keys.filter((key) => !refusal.includes(key));
    await createWithKeys(model, others.length < keys.length ? others : keys.filter(() => hostile.random.chance(0.5)));
  };

  for (const pod of hostile.pods()) expect(await create(pod)).toBeUndefined();
  for (const object of [...hostile.repellingPods(), ...hostile.imitations(), ...hostile.paddedObjects()])
    await create(object);
  const kinds = [...new Set(resources.map(({ kind }) => kind))];
  expect(
    kinds.filter((kind) => modelsOf(kind).length === 0),
    "add these kinds to otherImitations",
  ).toEqual([]);
  for (const kind of kinds) {
    await createWithKeys(hostile.random.pick(modelsOf(kind)), hostile.keys);
    for (const object of hostile.withLongList(kind)) await create(object);
  }
  for (const kind of kinds) {
    const model = modelsOf(kind).at(-1);
    for (let count = 0; count < copiesMax; count++) if (await create(hostile.renamed(model))) break;
  }

  expect(kinds.filter((kind) => !created.some((each) => each.kind === kind))).toEqual([]);
  expect(hostile.keys.filter((key) => !created.some(({ metadata }) => key in (metadata.annotations ?? {})))).toEqual(
    [],
  );
}
