/** Deletes an object after naming what goes with it, and offers the undo. */
import { collectionPath } from "#api/client/index.ts";
import { controllerOf, groupVersion, type KubeList, type KubeObject } from "#api/index.ts";
import type { PersistentVolume } from "#api/types/core.v1.ts";
import { dependentsOf, namesByKind } from "../../model/deletion.ts";
import { objectApiPath, type Resource, wellKnownResources as known } from "../../model/resources.ts";
import { restoredManifestOf } from "../../model/versions.ts";
import { DescriptionList } from "../components/basics.tsx";
import { showConfirmation } from "../components/dialogs.tsx";
import { metadataListType, create, request, requestJson, withQuery } from "../state/api.ts";
import { composition } from "../state/composition.ts";
import { discover, findResourceByName, listableResources } from "../state/discovery.ts";
import { showToast } from "../state/messages.ts";
import { hrefOf, listPageRefOf, navigateAfterSaving, route } from "../state/navigation.ts";
import { isAllowed, kubunPermission, type Permission, permissionFor } from "../state/permissions.ts";
import { describeError, t } from "../state/preferences.ts";
import type { KindViewProps } from "./view.ts";
import { awaitObserved, readCurrent } from "./writes.ts";

export const holdsFiles = (kind: string): kind is "Namespace" | "PersistentVolumeClaim" =>
  kind === "Namespace" || kind === "PersistentVolumeClaim";

/** Creating these again would not bring back what went with them. */
const isFinal = (kind: string): boolean => ["Node", "PersistentVolume", "CustomResourceDefinition"].includes(kind);

export const restorePermission = (resource: Resource, { namespace }: KubeObject["metadata"]): Permission =>
  holdsFiles(resource.kind)
    ? kubunPermission("patch", "deletedclaims")
    : permissionFor("create", resource, { namespace });

export async function askToDelete(props: KindViewProps): Promise<void> {
  const { resource, object } = props;
  const { kind } = resource;
  const { name = "", uid } = object.metadata;
  const owner = controllerOf(object);
  let isIncomplete = false;
  const affected = await findAffected(props, () => {
    isIncomplete = true;
    return [];
  });
  const act = async () => {
    // A row of a list has only the metadata.
    const last = await readCurrent(props).catch(() => undefined);
    // The precondition protects a newer object with the same name.
    const body = { preconditions: { uid }, propagationPolicy: "Background" };
    await request(objectApiPath(resource, object), { method: "DELETE", body });
    const { pageRef } = route.peek();
    if (pageRef?.page === "object" && pageRef.name === name) navigateAfterSaving(hrefOf(listPageRefOf(resource)));
    if (last === undefined) return t.deletionStarted(name);
    const undo =
      isFinal(kind) || owner || !(await isAllowed(restorePermission(resource, object.metadata)))
        ? undefined
        : () => bringBack(resource, last);
    const isGone = async () => (await readCurrent(props))?.metadata.uid !== uid;
    if (await isGone()) return showToast(t.deleted(name), "good", undo);
    awaitObserved(isGone).then(
      () => showToast(t.deleted(name), "good", undo),
      (error: unknown) => showToast(`${t.deletionStarted(name)} ${describeError(error)}`, "busy"),
    );
    return t.deletionStarted(name);
  };
  const text = (
    <>
      {Object.hasOwn(t.deletionEffects, kind) && <p>{t.deletionEffects[kind as keyof typeof t.deletionEffects]}</p>}
      {owner && <p>{t.deletionReplaced(owner.kind, owner.name)}</p>}
      {isIncomplete && <p>{t.deleteWarning}</p>}
      {affected.length > 0 && <p>{kind === "Node" ? t.deletionOnNode : t.deletionTakes}</p>}
    </>
  );
  const details = affected.length > 0 ? <DescriptionList items={namesByKind(affected)} /> : undefined;
  showConfirmation({ title: t.deletePrompt(kind, name), text, details, verb: t.delete, isDangerous: true, act });
}

/** Creates a deleted object again, or opens the dialog that also brings back its files. */
export async function bringBack(resource: Resource, object: KubeObject): Promise<string | void> {
  const { kind } = resource;
  const { name = "", namespace } = object.metadata;
  if (holdsFiles(kind)) return composition.askToUndelete({ kind, name, namespace });
  await create(collectionPath(resource, namespace), restoredManifestOf(object, undefined));
  return t.restored(name);
}

/** Kinds that the cluster keeps for its own use. */
const bookkeeping = ["Event", "Endpoints", "EndpointSlice", "ControllerRevision", "Lease"];

/** `orNone` stands in for each kind that cannot be listed. */
async function findAffected(
  { resource: { kind }, object }: KindViewProps,
  orNone: () => readonly KubeObject[],
): Promise<readonly KubeObject[]> {
  const { name = "", namespace = "" } = object.metadata;
  const all = async (lists: readonly Promise<readonly KubeObject[]>[]) =>
    (await Promise.all(lists.map((each) => each.catch(orNone)))).flat();
  if (kind === "Node") return all([list(known.pods, "", `spec.nodeName=${name}`), volumesOn(name)]);
  // A kind may have been added since the page loaded.
  await discover();
  const defined = kind === "CustomResourceDefinition" && findResourceByName(name);
  if (defined) return all([list(defined, "")]);
  const scope = kind === "Namespace" ? name : namespace;
  const resources = listableResources().filter(
    (each) => each.verbs.includes("delete") && !bookkeeping.includes(each.kind) && (each.namespaced || scope === ""),
  );
  // Discovery has failed.
  if (resources.length === 0) return orNone();
  const objects = await all(resources.map((each) => list(each, scope)));
  if (kind !== "Namespace") return dependentsOf(object, objects);
  return objects.filter((each) => each.kind === "PersistentVolumeClaim" || !controllerOf(each));
}

async function list(resource: Resource, namespace: string, fieldSelector?: string): Promise<readonly KubeObject[]> {
  const path = withQuery(collectionPath(resource, namespace), { fieldSelector });
  const { items } = await requestJson<KubeList>(path, { accept: metadataListType });
  return items.map(({ metadata }) => ({ apiVersion: groupVersion(resource), kind: resource.kind, metadata }));
}

async function volumesOn(node: string): Promise<readonly KubeObject[]> {
  const { items } = await requestJson<KubeList<PersistentVolume>>("/api/v1/persistentvolumes");
  return items.flatMap(({ spec: { claimRef, nodeAffinity } }) => {
    const terms = nodeAffinity?.required?.nodeSelectorTerms ?? [];
    const rules = terms.flatMap(({ matchExpressions = [], matchFields = [] }) => [...matchExpressions, ...matchFields]);
    const isHere = rules.some(({ values }) => values?.includes(node));
    return isHere && claimRef
      ? [{ kind: "PersistentVolumeClaim", metadata: { name: `${claimRef.namespace}/${claimRef.name}` } }]
      : [];
  });
}
