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
import { findResourceByName } from "../state/discovery.ts";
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
  const affected = await findAffected(props).catch(() => undefined);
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
      {affected?.length !== 0 && (
        <p>{affected ? (kind === "Node" ? t.deletionOnNode : t.deletionTakes) : t.deleteWarning}</p>
      )}
    </>
  );
  const details = affected?.length ? <DescriptionList items={namesByKind(affected)} /> : undefined;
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

const workloads = [known.deployments, known.statefulSets, known.daemonSets, known.cronJobs, known.jobs, known.pods];
const others = [known.persistentVolumeClaims, known.services, known.ingresses, known.configMaps, known.secrets];

async function findAffected({ resource: { kind }, object }: KindViewProps): Promise<readonly KubeObject[]> {
  const { name = "", namespace = "" } = object.metadata;
  if (kind === "Node") return [...(await list([known.pods], "", `spec.nodeName=${name}`)), ...(await volumesOn(name))];
  if (kind === "CustomResourceDefinition") return list([findResourceByName(name)!], "");
  if (kind !== "Namespace")
    return dependentsOf(object, await list([...workloads, known.replicaSets, ...others], namespace));
  const contents = await list([...workloads, ...others], name);
  return contents.filter((each) => each.kind === "PersistentVolumeClaim" || !controllerOf(each));
}

async function list(resources: readonly Resource[], namespace: string, fieldSelector?: string): Promise<KubeObject[]> {
  const listOne = async (resource: Resource) => {
    const path = withQuery(collectionPath(resource, namespace), { fieldSelector });
    const { items } = await requestJson<KubeList>(path, { accept: metadataListType });
    return items.map(({ metadata }) => ({ apiVersion: groupVersion(resource), kind: resource.kind, metadata }));
  };
  return (await Promise.all(resources.map(listOne))).flat();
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
