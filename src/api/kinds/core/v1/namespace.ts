import { ageColumn, nameColumn, textColumn } from "../../columns.ts";
import { checkDns1123Label } from "#api/meta/names.ts";
import type { Draft, KubeObject } from "#api/meta/object.ts";
import { invalidValue } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import { validateFinalizerName } from "#api/meta/validate-meta.ts";
import { defineResource, statusSubresource, separateStatusStrategy } from "../../resource-definition.ts";
import type { Namespace } from "#api/types/core.v1.ts";

const nameLabel = "kubernetes.io/metadata.name";
/** The namespace controller removes this finalizer when all objects in the namespace are deleted. */
const kubernetesFinalizer = "kubernetes";

export const namespaces = defineResource<Namespace>({
  group: "",
  version: "v1",
  kind: "Namespace",
  plural: "namespaces",
  shortNames: ["ns"],
  namespaced: false,
  roles: { read: "view" },
  // As upstream, there is no deletecollection for namespaces, because it could delete everything.
  verbs: ["create", "delete", "get", "list", "patch", "update", "watch"],
  subresources: [
    {
      name: "finalize",
      kind: "Namespace",
      verbs: ["update"],
      prepareForUpdate: (next: KubeObject, old: KubeObject) => {
        setNameLabel(next as Draft<Namespace>);
        separateStatusStrategy.prepareForUpdate(next, old);
      },
      validateUpdate: (next: KubeObject) => validate(next as Draft<Namespace>),
      resetFields: ["status"],
    },
    statusSubresource("Namespace"),
  ],
  validateName: checkDns1123Label,
  defaults: (namespace) => {
    setNameLabel(namespace);
    if (namespace.status) namespace.status.phase ??= "Active";
  },
  prepareForCreate: (namespace) => {
    namespace.status = { phase: "Active" };
    const finalizers = namespace.spec?.finalizers ?? [];
    if (!finalizers.includes(kubernetesFinalizer)) {
      namespace.spec = { ...namespace.spec, finalizers: [...finalizers, kubernetesFinalizer] };
    }
  },
  prepareForUpdate: (next, old) => {
    const { finalizers: _, ...rest } = next.spec ?? {};
    // An empty list is omitted, as in objects that clients send. Otherwise an unchanged object would differ.
    if (old.spec?.finalizers?.length) next.spec = { ...rest, finalizers: old.spec.finalizers };
    else if (next.spec) next.spec = rest;
    separateStatusStrategy.prepareForUpdate(next, old);
  },
  prepareForStatusUpdate: (next, old) => {
    separateStatusStrategy.prepareForStatusUpdate(next, old);
    (next.status ??= {}).phase ||= "Active";
  },
  validate,
  validateStatusUpdate: (next) => {
    const phase = next.status?.phase ?? "";
    const deleting = next.metadata.deletionTimestamp !== undefined;
    if (phase === (deleting ? "Terminating" : "Active")) return [];
    const detail = deleting
      ? "may only be 'Terminating' if `deletionTimestamp` is not empty"
      : "may only be 'Active' if `deletionTimestamp` is empty";
    return [invalidValue("status.Phase", phase, detail)];
  },
  selectableFields: (namespace) => ({ "status.phase": namespace.status?.phase ?? "" }),
  columns: [
    nameColumn,
    textColumn("Status", "Phase of the namespace", (namespace) => namespace.status?.phase ?? ""),
    ageColumn,
  ],
});

function setNameLabel({ metadata }: Draft<Namespace>): void {
  if (metadata.name) metadata.labels = { ...metadata.labels, [nameLabel]: metadata.name };
}

function validate(namespace: Draft<Namespace>): FieldError[] {
  return (namespace.spec?.finalizers ?? []).flatMap((each) => validateFinalizerName(each, "spec.finalizers"));
}
