import { validateRequired } from "#api/meta/checks.ts";
import { describeDifferences, semanticallyEqual } from "#api/meta/equality.ts";
import type { Draft } from "#api/meta/object.ts";
import { type FieldError, forbiddenField, notSupported, required } from "#api/meta/status.ts";
import { formatTime } from "#api/meta/time.ts";
import { validateImmutable } from "#api/meta/validate-meta.ts";
import type {
  CSIPersistentVolumeSource,
  LocalVolumeSource,
  PersistentVolume,
  PersistentVolumeSource,
  PersistentVolumeSpec,
  VolumeNodeAffinity,
  VolumeSource,
} from "#api/types/core.v1.ts";
import { restoredByAnnotation } from "#api/kubun/feature-names.ts";
import { ageColumn, nameColumn, textColumn } from "../../columns.ts";
import { defineResource, separateStatusStrategy, statusSubresource } from "../../resource-definition.ts";
import { isLocalVolume } from "../../storage/local-volumes.ts";
import {
  formatAccessModes,
  storageClassNameOf,
  validateAccessModes,
  validateClassName,
  validatePositiveQuantity,
  validateVolumeMode,
} from "./claim.ts";
import { validateDriverName } from "./driver-name.ts";
import { setVolumeSourceDefaults } from "./pod/defaults.ts";
import { validateNoBacksteps } from "./pod/paths.ts";
import { normalizeResourceList, validateResourceQuantity } from "./pod/resources.ts";
import { validateNodeSelector } from "./pod/validate-scheduling.ts";
import { validateVolumeSourceOfType } from "./pod/validate-volumes.ts";

export const persistentVolumes = defineResource<PersistentVolume>({
  group: "",
  version: "v1",
  kind: "PersistentVolume",
  plural: "persistentvolumes",
  shortNames: ["pv"],
  namespaced: false,
  returnsDeleted: true,
  subresources: [statusSubresource("PersistentVolume")],
  defaults: (volume) => {
    const spec = (volume.spec ??= {});
    spec.persistentVolumeReclaimPolicy ||= "Retain";
    setPvSpecDefaults(spec);
    volume.status ??= {};
    volume.status.phase ||= "Pending";
  },
  ...separateStatusStrategy,
  prepareForCreate: (volume, { nowMs }) => {
    volume.status = { phase: "Pending", lastPhaseTransitionTime: formatTime(nowMs) };
  },
  prepareForStatusUpdate: (next, old, { nowMs }) => {
    separateStatusStrategy.prepareForStatusUpdate(next, old);
    if (!next.status || next.status.phase === old.status?.phase) return;
    if (next.status.lastPhaseTransitionTime === old.status?.lastPhaseTransitionTime) {
      next.status.lastPhaseTransitionTime = formatTime(nowMs);
    }
  },
  validate: ({ spec }) => validateVolumeSpec(spec ?? {}, "spec"),
  validateUpdate,
  columns: [
    nameColumn,
    textColumn("Capacity", "Size of the volume", ({ spec }) => spec?.capacity?.["storage"] ?? "0"),
    textColumn("Access Modes", "Supported access modes", ({ spec }) => formatAccessModes(spec?.accessModes)),
    textColumn(
      "Reclaim Policy",
      "What happens to the volume when its claim is deleted",
      ({ spec }) => spec?.persistentVolumeReclaimPolicy ?? "",
    ),
    textColumn("Status", "Phase of the volume", ({ metadata, status }) =>
      metadata.deletionTimestamp ? "Terminating" : (status?.phase ?? ""),
    ),
    textColumn("Claim", "Claim that the volume is bound to", ({ spec }) =>
      spec?.claimRef ? `${spec.claimRef.namespace ?? ""}/${spec.claimRef.name ?? ""}` : "",
    ),
    textColumn("StorageClass", "Name of the StorageClass", storageClassNameOf),
    textColumn(
      "VolumeAttributesClass",
      "Name of the VolumeAttributesClass",
      ({ spec }) => spec?.volumeAttributesClassName ?? "<unset>",
    ),
    textColumn("Reason", "Reason of the phase", ({ status }) => status?.reason ?? ""),
    ageColumn,
    textColumn("VolumeMode", "File system or block device", ({ spec }) => spec?.volumeMode ?? "<unset>", {
      wide: true,
    }),
  ],
});

/** Volume sources in upstream's order. Only the first one set is validated, and any others are errors. */
const sourceTypes = [
  "hostPath",
  "gcePersistentDisk",
  "awsElasticBlockStore",
  "glusterfs",
  "flocker",
  "nfs",
  "rbd",
  "quobyte",
  "cephfs",
  "iscsi",
  "cinder",
  "fc",
  "flexVolume",
  "azureFile",
  "vsphereVolume",
  "photonPersistentDisk",
  "portworxVolume",
  "azureDisk",
  "scaleIO",
  "local",
  "storageos",
  "csi",
] as const satisfies readonly (keyof PersistentVolumeSource)[];

const reclaimPolicies = ["Delete", "Recycle", "Retain"];

/** Also applies to the inline volumes of VolumeAttachments. */
export function setPvSpecDefaults(spec: PersistentVolumeSpec): void {
  spec.volumeMode ??= "Filesystem";
  normalizeResourceList(spec.capacity);
  setVolumeSourceDefaults(spec);
}

interface SpecRules {
  /** The spec is an inline volume of a VolumeAttachment, which is not claimed, provisioned or reclaimed. */
  readonly inline?: boolean;
}

export function validateVolumeSpec(
  spec: PersistentVolumeSpec,
  path: string,
  { inline = false }: SpecRules = {},
): FieldError[] {
  const { persistentVolumeReclaimPolicy: policy = "" } = spec;
  const errors = [
    ...(inline ? validateInline(spec, path) : []),
    ...validateAccessModes(spec.accessModes, `${path}.accessModes`),
    ...(inline ? [] : validateCapacity(spec, `${path}.capacity`)),
    ...(inline || policy === "" || reclaimPolicies.includes(policy)
      ? []
      : [notSupported(`${path}.persistentVolumeReclaimPolicy`, policy, reclaimPolicies)]),
    ...validateNodeAffinity(spec.nodeAffinity, `${path}.nodeAffinity`),
    ...validateSource(spec, path),
  ];
  if (policy === "Recycle" && /^\/[./]*$/.test(spec.hostPath?.path ?? "")) {
    const detail = "may not be 'recycle' for a hostPath mount of '/'";
    errors.push(forbiddenField(`${path}.persistentVolumeReclaimPolicy`, detail));
  }
  return [
    ...errors,
    ...(inline ? [] : validateClassName(spec.storageClassName, `${path}.storageClassName`)),
    ...validateVolumeMode(spec.volumeMode, `${path}.volumeMode`),
    ...validateAttributesClass(spec, path),
  ];
}

const notInline = ["claimRef", "capacity", "persistentVolumeReclaimPolicy", "storageClassName"] as const;

function validateInline(spec: PersistentVolumeSpec, path: string): FieldError[] {
  const errors = notInline
    .filter((field) => spec[field] && Object.keys(spec[field]).length > 0)
    .map((field) => forbiddenField(`${path}.${field}`, "may not be specified in the context of inline volumes"));
  if (!spec.csi) errors.push(required(`${path}.csi`, "has to be specified in the context of inline volumes"));
  return errors;
}

function validateCapacity({ capacity = {} }: PersistentVolumeSpec, path: string): FieldError[] {
  const names = Object.keys(capacity);
  const errors = names.length === 0 ? [required(path)] : [];
  if (names.length !== 1 || names[0] !== "storage") errors.push(notSupported(path, capacity, ["storage"]));
  for (const name of names.sort()) {
    const field = `${path}[${name}]`;
    errors.push(
      ...validateResourceQuantity(name, capacity[name]!, field),
      ...validatePositiveQuantity(capacity[name]!, field),
    );
  }
  return errors;
}

function validateNodeAffinity(affinity: VolumeNodeAffinity | undefined, path: string): FieldError[] {
  if (!affinity) return [];
  if (!affinity.required) return [required(`${path}.required`, "must specify required node constraints")];
  return validateNodeSelector(affinity.required, `${path}.required`);
}

function validateSource(spec: PersistentVolumeSpec, path: string): FieldError[] {
  const [first, ...others] = sourceTypes.filter((type) => spec[type] !== undefined);
  if (!first) return [required(path, "must specify a volume type")];
  const errors = others.map((type) => forbiddenField(`${path}.${type}`, "may not specify more than 1 volume type"));
  const field = `${path}.${first}`;
  if (first === "csi") return [...validateCsi(spec.csi!, field), ...errors];
  if (first !== "local") return [...validateVolumeSourceOfType(first, spec as VolumeSource, field), ...errors];
  if (!spec.nodeAffinity) errors.push(required(`${path}.nodeAffinity`, "Local volume requires node affinity"));
  return [...validateLocal(spec.local!, field), ...errors];
}

function validateLocal(source: LocalVolumeSource, path: string): FieldError[] {
  return [...validateRequired(source.path, `${path}.path`), ...validateNoBacksteps(source.path ?? "", `${path}.path`)];
}

const secretFields = [
  "controllerPublishSecretRef",
  "controllerExpandSecretRef",
  "nodePublishSecretRef",
  "nodeExpandSecretRef",
] as const;

function validateCsi(source: CSIPersistentVolumeSource, path: string): FieldError[] {
  const errors = [
    ...validateDriverName(source.driver ?? "", `${path}.driver`),
    ...validateRequired(source.volumeHandle, `${path}.volumeHandle`),
  ];
  for (const field of secretFields) {
    const secret = source[field];
    if (!secret) continue;
    errors.push(
      ...validateRequired(secret.name, `${path}.${field}.name`),
      ...validateRequired(secret.namespace, `${path}.${field}.namespace`),
    );
  }
  return errors;
}

function validateAttributesClass(spec: PersistentVolumeSpec, path: string): FieldError[] {
  const name = spec.volumeAttributesClassName;
  if (name === undefined) return [];
  const field = `${path}.volumeAttributesClassName`;
  const errors = name === "" ? [required(field, "an empty string is disallowed")] : validateClassName(name, field);
  if (!spec.csi) errors.push(required(`${path}.csi`, "has to be specified when using volumeAttributesClassName"));
  return errors;
}

/** The source of a volume is immutable, except that `controllerExpandSecretRef` may be added. */
function validateUpdate(next: Draft<PersistentVolume>, old: Draft<PersistentVolume>): FieldError[] {
  const after = sourceOf(next.spec);
  const before = sourceOf(old.spec);
  const errors: FieldError[] = [];
  if (after.csi && before.csi && !before.csi.controllerExpandSecretRef) {
    const { controllerExpandSecretRef: _, ...rest } = after.csi;
    after.csi = rest;
  }
  if (!semanticallyEqual(after, before)) {
    const changes = describeDifferences(before, after, "spec").join("\n");
    const detail = `spec.persistentvolumesource is immutable after creation\n${changes}`;
    errors.push(forbiddenField("spec.persistentvolumesource", detail));
  }
  errors.push(...validateImmutable(next.spec?.volumeMode, old.spec?.volumeMode, "volumeMode"));
  // Node affinity may change for a local volume that is moved or restored, and for a restored host directory.
  const isRestored =
    next.metadata.annotations?.[restoredByAnnotation] !== old.metadata.annotations?.[restoredByAnnotation];
  if (old.spec?.nodeAffinity && !isLocalVolume(old) && !isRestored) {
    errors.push(...validateImmutable(next.spec?.nodeAffinity, old.spec.nodeAffinity, "nodeAffinity"));
  }
  return errors;
}

function sourceOf(spec: PersistentVolumeSpec | undefined): PersistentVolumeSource {
  const source: PersistentVolumeSource = {};
  for (const type of sourceTypes) if (spec?.[type]) Object.assign(source, { [type]: spec[type] });
  return source;
}
