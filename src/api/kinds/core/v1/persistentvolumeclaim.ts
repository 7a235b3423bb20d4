import type { Draft } from "#api/meta/object.ts";
import { ageColumn, nameColumn, textColumn } from "../../columns.ts";
import { describeDifferences, semanticallyEqual } from "#api/meta/equality.ts";
import { compareQuantities, tryParseQuantity, zeroQuantity } from "#api/meta/quantity.ts";
import type { Quantity } from "#api/meta/quantity.ts";
import { forbiddenField, required } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import { validateImmutable } from "#api/meta/validate-meta.ts";
import { defineResource, separateStatusStrategy, statusSubresource } from "../../resource-definition.ts";
import type { PersistentVolumeClaim, PersistentVolumeClaimSpec } from "#api/types/core.v1.ts";
import { formatAccessModes, storageClassNameOf, setPvcSpecDefaults, validatePvcSpec } from "./claim.ts";
import { normalizeResourceList, validateResourceQuantity } from "./pod/resources.ts";

export const persistentVolumeClaims = defineResource<PersistentVolumeClaim>({
  group: "",
  version: "v1",
  kind: "PersistentVolumeClaim",
  plural: "persistentvolumeclaims",
  shortNames: ["pvc"],
  namespaced: true,
  returnsDeleted: true,
  roles: { read: "view", write: "edit" },
  subresources: [statusSubresource("PersistentVolumeClaim")],
  defaults: setPvcDefaults,
  ...separateStatusStrategy,
  prepareForCreate: (claim) => {
    claim.status = { phase: "Pending" };
    if (claim.spec) alignDataSources(claim.spec);
  },
  validate: (claim) => validatePvcSpec(claim.spec ?? {}, "spec"),
  validateUpdate,
  validateStatusUpdate: ({ spec, status }) => [
    ...(spec?.accessModes?.length ? [] : [required("Spec.accessModes")]),
    ...Object.entries(status?.capacity ?? {}).flatMap(([name, text]) =>
      validateResourceQuantity(name, text, `status.capacity[${name}]`),
    ),
  ],
  columns: [
    nameColumn,
    textColumn("Status", "Phase of the claim", ({ metadata, status }) =>
      metadata.deletionTimestamp ? "Terminating" : (status?.phase ?? ""),
    ),
    textColumn("Volume", "Volume that is bound to the claim", ({ spec }) => spec?.volumeName ?? ""),
    textColumn("Capacity", "Size of the volume", ({ spec, status }) =>
      spec?.volumeName ? (status?.capacity?.["storage"] ?? "0") : "",
    ),
    textColumn("Access Modes", "Access modes of the volume", ({ spec, status }) =>
      spec?.volumeName ? formatAccessModes(status?.accessModes) : "",
    ),
    textColumn("StorageClass", "Name of the StorageClass", storageClassNameOf),
    textColumn(
      "VolumeAttributesClass",
      "Name of the VolumeAttributesClass",
      ({ spec }) => spec?.volumeAttributesClassName ?? "<unset>",
    ),
    ageColumn,
    textColumn("VolumeMode", "File system or block device", ({ spec }) => spec?.volumeMode ?? "<unset>", {
      wide: true,
    }),
  ],
  warnings: (next) => fractionWarnings(next.spec, "spec"),
});

/** Also applies to the claim templates of StatefulSets. */
export function setPvcDefaults(claim: Draft<PersistentVolumeClaim>): void {
  setPvcSpecDefaults((claim.spec ??= {}));
  claim.status ??= {};
  claim.status.phase ||= "Pending";
  normalizeResourceList(claim.status.capacity);
}

/** Sets the missing one of `dataSource` and `dataSourceRef`. `dataSource` cannot refer to another namespace. */
function alignDataSources(spec: PersistentVolumeClaimSpec): void {
  // Without `dataSourceRef`, `dataSource` supports only two kinds and ignores anything else, including `{}` (KEP-1495).
  const { apiGroup = "", kind } = spec.dataSource ?? {};
  const isKnown = ["/PersistentVolumeClaim", "snapshot.storage.k8s.io/VolumeSnapshot"].includes(`${apiGroup}/${kind}`);
  if (!isKnown && !spec.dataSourceRef) delete spec.dataSource;
  if (spec.dataSource && !spec.dataSourceRef) spec.dataSourceRef = { ...spec.dataSource };
  else if (spec.dataSourceRef && !spec.dataSource && !spec.dataSourceRef.namespace) {
    const { namespace: _, ...source } = spec.dataSourceRef;
    spec.dataSource = source;
  }
}

/**
 * The spec is immutable, because quota and binding depend on it. Exceptions: the size and attributes class of a bound
 * claim, and the names of volume and StorageClass, which may be set once.
 */
function validateUpdate(next: Draft<PersistentVolumeClaim>, old: Draft<PersistentVolumeClaim>): FieldError[] {
  const after = next.spec ?? {};
  const before = old.spec ?? {};
  const errors: FieldError[] = [];
  const expected: PersistentVolumeClaimSpec = { ...before };
  if (!before.volumeName && after.volumeName) expected.volumeName = after.volumeName;
  if (before.storageClassName === undefined && after.storageClassName !== undefined) {
    expected.storageClassName = after.storageClassName;
  }
  if (after.volumeAttributesClassName === undefined) delete expected.volumeAttributesClassName;
  else expected.volumeAttributesClassName = after.volumeAttributesClassName;
  const size = after.resources?.requests?.["storage"];
  if (next.status?.phase === "Bound" && size !== undefined) {
    expected.resources = { ...before.resources, requests: { ...before.resources?.requests, storage: size } };
  }
  if (!semanticallyEqual(after, expected)) {
    const changes = describeDifferences(expected, after, "spec").join("\n");
    const what =
      "spec is immutable after creation except resources.requests and volumeAttributesClassName for bound claims";
    errors.push(forbiddenField("spec", `${what}\n${changes}`));
  }
  errors.push(...validateSize(next, old), ...validateImmutable(after.volumeMode, before.volumeMode, "volumeMode"));
  if (before.volumeAttributesClassName && !after.volumeAttributesClassName) {
    const to = after.volumeAttributesClassName === undefined ? "nil" : "an empty string";
    const detail = `update from non-nil value to ${to} is forbidden`;
    errors.push(forbiddenField("spec.volumeAttributesClassName", detail));
  }
  return errors;
}

/** After a failed expansion the request may be reduced, but must stay above the current capacity. */
function validateSize(next: Draft<PersistentVolumeClaim>, old: Draft<PersistentVolumeClaim>): FieldError[] {
  const size = quantityOf(next.spec?.resources?.requests);
  if (compareQuantities(size, quantityOf(old.spec?.resources?.requests)) >= 0) return [];
  if (compareQuantities(size, quantityOf(old.status?.capacity)) > 0) return [];
  return [forbiddenField("spec.resources.requests.storage", "field can not be less than status.capacity")];
}

const quantityOf = (list: Readonly<Record<string, string>> | undefined): Quantity =>
  tryParseQuantity(list?.["storage"] ?? "0") ?? zeroQuantity;

function fractionWarnings(spec: PersistentVolumeClaimSpec | undefined, path: string): string[] {
  return (["requests", "limits"] as const).flatMap((list) => {
    const text = spec?.resources?.[list]?.["storage"];
    const quantity = text === undefined ? undefined : tryParseQuantity(text);
    if (!quantity || quantity.nanos % 1_000_000_000n === 0n) return [];
    return [
      `${path}.resources.${list}[storage]: fractional byte value ${JSON.stringify(text)} is invalid, must be an integer`,
    ];
  });
}
