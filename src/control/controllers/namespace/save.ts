/** Saves a namespace's objects before they are deleted (docs/internals/undelete.md). */
import {
  apiVersionOf,
  type Client,
  type DiscoveredResource,
  ignoreAlreadyExists,
  imageReferencesOf,
  listIfServed,
  resourceReferences,
  restorableResourcesOf,
} from "#api/client/index.ts";
import { newSealingKey } from "#api/client/saved-objects/index.ts";
import {
  type ClusterImage,
  clusterImageNameOf,
  clusterImages,
  controllerOf,
  type DeletedNamespace,
  deletedNamespaces,
  type DeletedNamespaceStatus,
  formatTime,
  imageNamespaceOf,
  isBoundTo,
  isDigestReference,
  isReason,
  isWriteRejected,
  keptImageNameOf,
  type KubeObject,
} from "#api/index.ts";
import type { Namespace, PersistentVolumeClaim } from "#api/types/core.v1.ts";
import { errorMessage, formatBytes, shortLine } from "#lib/base/index.ts";
import type { ControllerContext, PolicyRule } from "../controller.ts";
import { PermanentError } from "../shared/phases.ts";
import { createIfAbsent, undefinedIfNotFound, writeAll } from "../shared/writes.ts";
import { savedBytesMaxOf } from "./deleted-namespaces.ts";
import { ownerReferenceTo, writeSavedObjects } from "./saved-objects.ts";

const { persistentVolumes } = resourceReferences;

export const savePermissions: readonly PolicyRule[] = [
  { apiGroups: ["kubun.dev"], resources: ["clusterimages", "deletednamespaces"], verbs: ["create"] },
  { apiGroups: ["kubun.dev"], resources: ["deletednamespaces/status"], verbs: ["patch"] },
  { apiGroups: [""], resources: ["secrets"], verbs: ["create"] },
];

const jsonBytesMax = 64 * 2 ** 20;
const pageSize = 200;
const imagesMax = 100;
const omissionsMax = 20;
/** Their controllers create them again. */
const derivedKinds = ["Pod", "ReplicaSet", "EndpointSlice"];

export interface NamespaceToSave {
  readonly namespace: Namespace;
  readonly resources: readonly DiscoveredResource[];
  /** The API groups that discovery could not read. */
  readonly stale: readonly string[];
  readonly retentionMs: number;
  /** Saves what it can, and records the rest in the DeletedNamespace instead of rejecting. */
  readonly isLastAttempt: boolean;
}

/** Returns the status of the namespace's record. Does nothing if an earlier attempt has written one. */
export async function saveNamespace(
  { client, world, options }: Pick<ControllerContext, "client" | "world" | "options">,
  toSave: NamespaceToSave,
): Promise<DeletedNamespaceStatus> {
  const { name: namespace, uid: name } = toSave.namespace.metadata;
  const expirationTime = formatTime(world.clock.now() + toSave.retentionMs);
  const spec = { namespace, expirationTime, key: newSealingKey(world.random) };
  const created = await ignoreAlreadyExists(client.create(deletedNamespaces, { metadata: { name }, spec }));
  const record = created ?? (await client.get(deletedNamespaces, { name }));
  if (record.status !== undefined) return record.status;

  let status: DeletedNamespaceStatus;
  try {
    const { objects, omissions } = await readObjects(client, toSave);
    const images = objects
      .flatMap(imageReferencesOf)
      .filter((each) => isDigestReference(each) && !imageNamespaceOf(each));
    const own = (await listIfServed(client, clusterImages))
      .filter((image) => imageNamespaceOf(image.spec.reference) === namespace)
      .map((image) => ({ ...image, apiVersion: apiVersionOf(clusterImages), kind: clusterImages.kind }));
    const size = await writeSavedObjects({ client, world }, record, [...objects, ...own], savedBytesMaxOf(options) / 2);
    omissions.push(...(await keepImages(client, record, own)));
    status = {
      ...size,
      claims: objects.filter(({ kind }) => kind === "PersistentVolumeClaim").length,
      images: [...new Set(images)].filter(({ length }) => length <= 512).slice(0, imagesMax),
      omissions: omissions.slice(0, omissionsMax).map((each) => shortLine(each, 300)),
    };
  } catch (error) {
    if (!toSave.isLastAttempt && !(error instanceof PermanentError)) throw error;
    status = { error: shortLine(errorMessage(error), 300) };
  }
  await client.patch(deletedNamespaces, { name }, { status }, { type: "merge", subresource: "status" });
  return status;
}

/** Returns the Namespace, its objects, and the PersistentVolumes of its claims. */
async function readObjects(client: Client, { namespace, resources, stale, isLastAttempt }: NamespaceToSave) {
  const objects: KubeObject[] = [{ ...namespace, apiVersion: "v1", kind: "Namespace" }];
  const omissions = stale.map((each) => `the objects of ${each}, whose API was unavailable`);
  let length = 0;

  async function read(resource: DiscoveredResource): Promise<void> {
    let continueToken: string | undefined;
    do {
      const selection = { namespace: namespace.metadata.name, limit: pageSize, continueToken, isShared: true };
      const { items, metadata } = await client.list<KubeObject>(resource, selection);
      for (const item of items.filter((each) => !derivedKinds.includes(resource.kind) || !controllerOf(each))) {
        const type = { apiVersion: apiVersionOf(resource), kind: resource.kind };
        objects.push({ ...item, ...type, metadata: { ...item.metadata, managedFields: undefined } });
        length += JSON.stringify(objects.at(-1)).length;
      }
      if (length > jsonBytesMax) throw new PermanentError(`its objects have more than ${formatBytes(jsonBytesMax)}`);
      continueToken = metadata.continue;
    } while (continueToken);
  }

  const namespaced = restorableResourcesOf(resources).filter((each) => each.namespaced);
  await writeAll(namespaced, (resource) =>
    read(resource).catch((error: unknown) => {
      if (isReason(error, "NotFound", "MethodNotAllowed")) return;
      if (!isLastAttempt || error instanceof PermanentError) throw error;
      omissions.push(`${resource.plural}: ${errorMessage(error)}`);
    }),
  );
  const claims = objects.filter(({ apiVersion, kind }) => apiVersion === "v1" && kind === "PersistentVolumeClaim");
  for (const claim of claims as PersistentVolumeClaim[]) {
    const name = claim.spec.volumeName;
    const volume = name ? await undefinedIfNotFound(client.get(persistentVolumes, { name })) : undefined;
    if (volume && isBoundTo(volume, claim)) objects.push({ ...volume, apiVersion: "v1", kind: "PersistentVolume" });
  }
  return { objects, omissions };
}

/** The namespace's own images are deleted with it, so they get other names. Returns what could not be kept. */
async function keepImages(client: Client, record: DeletedNamespace, images: readonly ClusterImage[]) {
  const omissions: string[] = [];
  await writeAll(images, async ({ metadata: { annotations }, spec }) => {
    const reference = keptImageNameOf(spec.reference, record.metadata.name);
    const name = clusterImageNameOf(reference, spec.architecture);
    const metadata = { name, annotations, ownerReferences: [ownerReferenceTo(record)] };
    await createIfAbsent(client, clusterImages, { metadata, spec: { ...spec, reference } }).catch((error: unknown) => {
      if (!isWriteRejected(error)) throw error;
      omissions.push(`the image ${spec.reference}: ${error.message}`);
    });
  });
  return omissions;
}
