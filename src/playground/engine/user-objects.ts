/** Finds the objects that the user created or changed, for a share link. */
import { apiVersionOf, type Client, discoverResources } from "#api/client/index.ts";
import { keyOf, type KubeObject } from "#api/index.ts";
import type { PersistentVolumeClaim } from "#api/types/core.v1.ts";
import { isSetByUser, portableManifestOf } from "./portable-manifest.ts";

/** Something that a link cannot carry. */
export interface ShareOmission {
  /**
   * `owned`: an object that refers to its owner by UID. `removal`: the deletion of a built-in object, or of its label.
   * `contents`: the files in a volume. `outage`: a node is off or cut off.
   */
  readonly type: "owned" | "removal" | "contents" | "outage";
  readonly name: string;
}

export interface UserObjects {
  /** In an order that a new cluster accepts. */
  readonly objects: readonly KubeObject[];
  readonly omissions: readonly ShareOmission[];
}

/** Other objects depend on these kinds, so they come first. */
const firstKinds = ["CustomResourceDefinition", "Namespace", "Node", "ServiceAccount", "PriorityClass", "RuntimeClass"];
/** These kinds could reject objects that were created before them. */
const lastKinds = /^(ResourceQuota|LimitRange|\w+AdmissionPolicyBinding|\w+WebhookConfiguration)$/;

export async function listAllObjects(client: Client): Promise<readonly KubeObject[]> {
  const { resources } = await discoverResources(client);
  const listable = resources.filter(({ verbs, kind }) => verbs.includes("patch") && kind !== "Event");
  const objects: KubeObject[] = [];
  for (const [resource] of Map.groupBy(listable, ({ group, plural }) => `${plural}.${group}`).values()) {
    const { items } = await client.list(resource);
    objects.push(...items.map((each) => ({ ...each, apiVersion: apiVersionOf(resource), kind: resource.kind })));
  }
  return objects;
}

/** `initial` is what the cluster had before the user's first object. */
export function userObjectsOf(current: readonly KubeObject[], initial: readonly KubeObject[]): UserObjects {
  const living = current.filter(({ metadata }) => !metadata.deletionTimestamp);
  const initialByTitle = new Map(initial.map((each) => [titleOf(each), each]));
  const own = living.filter((each) => isOwn(each, initialByTitle.get(titleOf(each))));
  const omit = (type: ShareOmission["type"], objects: readonly KubeObject[]): ShareOmission[] =>
    objects.map((each) => ({ type, name: titleOf(each) }));
  return {
    objects: own
      .filter((each) => !hasOwner(each))
      .map(portableManifestOf)
      .sort((a, b) => rankOf(a) - rankOf(b)),
    omissions: [
      ...omit("owned", own.filter(hasOwner)),
      ...removalsOf(living, initial).map((name): ShareOmission => ({ type: "removal", name })),
      ...omit("contents", living.filter(isBoundClaim)),
    ],
  };
}

function isOwn(object: KubeObject, initial: KubeObject | undefined): boolean {
  const { kind, metadata } = object;
  if (metadata.managedFields?.length) return isSetByUser(object);

  // The API server tracks no field managers for an object that was created without fields.
  const manifest = portableManifestOf(object);
  if (initial) return JSON.stringify(manifest) !== JSON.stringify(portableManifestOf(initial));
  const isAutomatic = kind === "Node" || (kind === "ServiceAccount" && metadata.name === "default");
  return isAutomatic ? hasContent(manifest) : kind !== "IPAddress";
}

function hasContent(manifest: KubeObject): boolean {
  const { apiVersion: _apiVersion, kind: _kind, metadata, ...rest } = manifest;
  const hasValue = (value: unknown): boolean =>
    typeof value === "object" && value !== null ? Object.values(value).some(hasValue) : value !== undefined;
  return hasValue([rest, metadata.labels, metadata.annotations]);
}

function removalsOf(current: readonly KubeObject[], initial: readonly KubeObject[]): readonly string[] {
  const byTitle = new Map(current.map((each) => [titleOf(each), each]));
  return initial.flatMap((object) => {
    const title = titleOf(object);
    const now = byTitle.get(title);
    // Leases come and go with their nodes.
    if (now === undefined) return object.kind === "Lease" ? [] : title;
    const removed = Object.keys(object.metadata.labels ?? {}).filter((key) => now.metadata.labels?.[key] === undefined);
    return removed.map((key) => `${title} (${key})`);
  });
}

const titleOf = (object: KubeObject): string => `${object.kind} ${keyOf(object)}`;

const hasOwner = ({ metadata }: KubeObject): boolean => !!metadata.ownerReferences?.length;

const isBoundClaim = (object: KubeObject): boolean =>
  object.kind === "PersistentVolumeClaim" && (object as PersistentVolumeClaim).status?.phase === "Bound";

const rankOf = ({ kind = "" }: KubeObject): number =>
  firstKinds.includes(kind) ? firstKinds.indexOf(kind) : firstKinds.length + Number(lastKinds.test(kind));
