/** Validation of a pod's volumes. Each needs exactly one valid source. */
import {
  validateDns1123Label,
  validateDns1123Subdomain,
  validateOneOf,
  validateOptionalOneOf,
  validateRequired,
  validateRequiredLabel,
} from "#api/meta/checks.ts";
import { tryParseQuantity } from "#api/meta/quantity.ts";
import { duplicate, forbiddenField, invalidValue, required } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import { checkDns1123Subdomain } from "#api/meta/names.ts";
import { validateTemplateMeta } from "#api/meta/validate-meta.ts";
import type { ObjectMeta } from "#api/types/meta.v1.ts";
import type {
  EphemeralVolumeSource,
  FlexVolumeSource,
  HostPathVolumeSource,
  ImageVolumeSource,
  NFSVolumeSource,
  Volume,
  VolumeSource,
} from "#api/types/core.v1.ts";
import { validatePvcSpec } from "../claim.ts";
import { validateDriverName } from "../driver-name.ts";
import { validateFileMode, validateKeyToPaths, validateLocalDescendingPath, validateNoBacksteps } from "./paths.ts";
import { validateDownwardApiFile, validateProjectedVolume } from "./validate-projections.ts";

export type VolumesByName = ReadonlyMap<string, VolumeSource>;

interface ValidatedVolumes {
  /** The valid volumes. A mount of an invalid volume is reported as not found, as upstream. */
  readonly byName: VolumesByName;
  readonly errors: FieldError[];
}

export function validateVolumes(
  volumes: readonly Volume[] | undefined,
  meta: ObjectMeta | undefined,
  path: string,
): ValidatedVolumes {
  const byName = new Map<string, VolumeSource>();
  const errors: FieldError[] = [];
  // A pod cannot refer to the claims that are made for its own ephemeral volumes.
  const created = new Set((volumes ?? []).filter((each) => each.ephemeral).map((each) => `${meta?.name}-${each.name}`));
  for (const [index, volume] of (volumes ?? []).entries()) {
    const field = `${path}[${index}]`;
    const found = [
      ...validateVolumeSource(volume, meta, field),
      ...validateRequiredLabel(volume.name, `${field}.name`),
      ...(byName.has(volume.name) ? [duplicate(`${field}.name`, volume.name)] : []),
    ];
    if (found.length === 0) byName.set(volume.name, volume);
    errors.push(...found);
    const claim = volume.persistentVolumeClaim?.claimName;
    if (meta?.name && claim && created.has(claim)) {
      const detail = "must not reference a PVC that gets created for an ephemeral volume";
      errors.push(invalidValue(`${field}.persistentVolumeClaim.claimName`, claim, detail));
    }
  }
  return { byName, errors };
}

type SourceType = keyof VolumeSource;
type SourceValidator = (volume: Volume, path: string, meta: ObjectMeta | undefined) => FieldError[];

const requires =
  (...fields: readonly string[]): SourceValidator =>
  (volume, path) => {
    const type = path.slice(path.lastIndexOf(".") + 1) as SourceType;
    const source = volume[type] as Readonly<Record<string, unknown>> | undefined;
    return fields.flatMap((each) => {
      const value = source?.[each];
      return validateRequired(Array.isArray(value) && value.length === 0 ? undefined : value, `${path}.${each}`);
    });
  };

/** Volume sources in upstream's order. Only the first one set is validated, and any others are errors. */
const sources: readonly (readonly [SourceType, SourceValidator])[] = [
  ["emptyDir", (volume, path) => validateSizeLimit(volume.emptyDir?.sizeLimit, path)],
  ["hostPath", (volume, path) => (volume.hostPath ? validateHostPath(volume.hostPath, path) : [])],
  [
    "gitRepo",
    (volume, path, meta) => [
      ...requires("repository")(volume, path, meta),
      ...validateLocalDescendingPath(volume.gitRepo?.directory ?? "", `${path}.directory`),
    ],
  ],
  ["gcePersistentDisk", requires("pdName")],
  ["awsElasticBlockStore", requires("volumeID")],
  [
    "secret",
    (volume, path, meta) => [
      ...requires("secretName")(volume, path, meta),
      ...validateFileMode(volume.secret?.defaultMode, `${path}.defaultMode`),
      ...validateKeyToPaths(volume.secret?.items, `${path}.items`),
    ],
  ],
  ["nfs", (volume, path) => (volume.nfs ? validateNfs(volume.nfs, path) : [])],
  ["iscsi", requires("targetPortal", "iqn")],
  ["glusterfs", requires("endpoints", "path")],
  ["flocker", (volume, path) => validateFlocker(volume, path)],
  ["persistentVolumeClaim", requires("claimName")],
  ["rbd", requires("monitors", "image")],
  ["cinder", requires("volumeID")],
  ["cephfs", requires("monitors")],
  ["quobyte", requires("registry", "volume")],
  [
    "downwardAPI",
    (volume, path) => [
      ...validateFileMode(volume.downwardAPI?.defaultMode, `${path}.defaultMode`),
      ...(volume.downwardAPI?.items ?? []).flatMap((file) => validateDownwardApiFile(file, path)),
    ],
  ],
  ["fc", (volume, path) => validateFibreChannel(volume, path)],
  ["flexVolume", (volume, path) => (volume.flexVolume ? validateFlex(volume.flexVolume, path) : [])],
  [
    "configMap",
    (volume, path, meta) => [
      ...requires("name")(volume, path, meta),
      ...validateFileMode(volume.configMap?.defaultMode, `${path}.defaultMode`),
      ...validateKeyToPaths(volume.configMap?.items, `${path}.items`),
    ],
  ],
  ["azureFile", requires("secretName", "shareName")],
  ["vsphereVolume", requires("volumePath")],
  ["photonPersistentDisk", requires("pdID")],
  ["portworxVolume", requires("volumeID")],
  ["azureDisk", requires("diskName", "diskURI")],
  ["storageos", requires("volumeName")],
  ["projected", (volume, path) => validateProjectedVolume(volume.projected, path)],
  ["scaleIO", requires("gateway", "system", "volumeName")],
  [
    "csi",
    (volume, path) => [
      ...validateDriverName(volume.csi?.driver ?? "", `${path}.driver`),
      ...(volume.csi?.nodePublishSecretRef
        ? validateRequired(volume.csi.nodePublishSecretRef.name, `${path}.nodePublishSecretRef.name`)
        : []),
    ],
  ],
  ["ephemeral", (volume, path, meta) => validateEphemeral(volume, path, meta)],
  ["image", (volume, path) => (volume.image ? validateImage(volume.image, path) : [])],
];

/** Validates a volume source that PersistentVolumes also support. `holder` is the spec that contains it. */
export function validateVolumeSourceOfType(type: SourceType, holder: VolumeSource, path: string): FieldError[] {
  const validate = sources.find(([each]) => each === type)?.[1];
  return validate?.({ name: "", ...holder }, path, undefined) ?? [];
}

function validateVolumeSource(volume: Volume, meta: ObjectMeta | undefined, path: string): FieldError[] {
  const errors: FieldError[] = [];
  let count = 0;
  for (const [type, validate] of sources) {
    if (volume[type] === undefined) continue;
    count++;
    const field = `${path}.${type}`;
    if (count > 1) errors.push(forbiddenField(field, "may not specify more than 1 volume type"));
    else errors.push(...validate(volume, field, meta));
  }
  if (count === 0) errors.push(required(path, "must specify a volume type"));
  return errors;
}

function validateSizeLimit(sizeLimit: string | undefined, path: string): FieldError[] {
  if (sizeLimit === undefined) return [];
  const quantity = tryParseQuantity(sizeLimit);
  if (quantity && quantity.nanos >= 0n) return [];
  return [forbiddenField(`${path}.sizeLimit`, "SizeLimit field must be a valid resource quantity")];
}

const hostPathTypes = [
  "",
  "BlockDevice",
  "CharDevice",
  "Directory",
  "DirectoryOrCreate",
  "File",
  "FileOrCreate",
  "Socket",
];

function validateHostPath(source: HostPathVolumeSource, path: string): FieldError[] {
  if (!source.path) return [required(`${path}.path`)];
  return [
    ...validateNoBacksteps(source.path, `${path}.path`),
    ...validateOptionalOneOf(`${path}.type`, source.type, hostPathTypes),
  ];
}

function validateNfs(source: NFSVolumeSource, path: string): FieldError[] {
  const errors = [
    ...validateRequired(source.server, `${path}.server`),
    ...validateRequired(source.path, `${path}.path`),
  ];
  if (!source.path?.startsWith("/")) {
    errors.push(invalidValue(`${path}.path`, source.path ?? "", "must be an absolute path"));
  }
  return errors;
}

function validateFlocker({ flocker }: Volume, path: string): FieldError[] {
  const { datasetName, datasetUUID } = flocker ?? {};
  if (!datasetName && !datasetUUID) return [required(path, "one of datasetName and datasetUUID is required")];
  if (!datasetName?.includes("/")) return [];
  return [invalidValue(`${path}.datasetName`, datasetName, "must not contain '/'")];
}

function validateFibreChannel({ fc }: Volume, path: string): FieldError[] {
  const names = fc?.targetWWNs ?? [];
  const ids = fc?.wwids ?? [];
  const errors: FieldError[] = [];
  if (names.length === 0 && ids.length === 0) {
    errors.push(required(`${path}.targetWWNs`, "must specify either targetWWNs or wwids, but not both"));
  }
  if (names.length > 0 && ids.length > 0) {
    const detail = "targetWWNs and wwids can not be specified simultaneously";
    errors.push(invalidValue(`${path}.targetWWNs`, names, detail));
  }
  if (names.length > 0 && fc?.lun === undefined) {
    errors.push(required(`${path}.lun`, "lun is required if targetWWNs is specified"));
  } else if (fc?.lun !== undefined && (fc.lun < 0 || fc.lun > 255)) {
    errors.push(invalidValue(`${path}.lun`, fc.lun, "must be between 0 and 255, inclusive"));
  }
  return errors;
}

function validateFlex(source: FlexVolumeSource, path: string): FieldError[] {
  const errors = validateRequired(source.driver, `${path}.driver`);
  for (const key of Object.keys(source.options ?? {})) {
    const namespace = `.${(key.split("/")[0] ?? "").toLowerCase()}`;
    if (namespace.endsWith(".kubernetes.io") || namespace.endsWith(".k8s.io")) {
      const detail = "kubernetes.io and k8s.io namespaces are reserved";
      errors.push(invalidValue(`${path}.options[${key}]`, key, detail));
    }
  }
  return errors;
}

function validateImage(source: ImageVolumeSource, path: string): FieldError[] {
  const reference = source.reference ?? "";
  const errors = validateRequired(reference, `${path}.reference`);
  if (reference.trim() !== reference) {
    errors.push(invalidValue(`${path}.reference`, reference, "must not have leading or trailing whitespace"));
  }
  return [...errors, ...validateOneOf(`${path}.pullPolicy`, source.pullPolicy, ["Always", "IfNotPresent", "Never"])];
}

function validateEphemeral(volume: Volume, path: string, meta: ObjectMeta | undefined): FieldError[] {
  const errors = volume.ephemeral ? validateClaimTemplate(volume.ephemeral, path) : [];
  if (meta?.name && volume.name) {
    const claim = `${meta.name}-${volume.name}`;
    for (const message of checkDns1123Subdomain(claim)) {
      const field = `${path.slice(0, -".ephemeral".length)}.name`;
      errors.push(invalidValue(field, volume.name, `PVC name ${JSON.stringify(claim)}: ${message}`));
    }
  }
  return errors;
}

function validateClaimTemplate({ volumeClaimTemplate }: EphemeralVolumeSource, path: string): FieldError[] {
  if (!volumeClaimTemplate) return [required(`${path}.volumeClaimTemplate`)];
  return [
    ...validateTemplateMeta(volumeClaimTemplate.metadata, `${path}.volumeClaimTemplate.metadata`),
    ...validatePvcSpec(volumeClaimTemplate.spec ?? {}, `${path}.volumeClaimTemplate.spec`),
  ];
}

/** Validates ResourceClaims (dynamic resource allocation), which containers refer to by name. */
export function validateResourceClaims(
  claims: readonly {
    name: string;
    resourceClaimName?: string;
    resourceClaimTemplateName?: string;
  }[],
  path: string,
): FieldError[] {
  const errors: FieldError[] = [];
  const seen = new Set<string>();
  for (const [index, claim] of claims.entries()) {
    const field = `${path}[${index}]`;
    const { name, resourceClaimName, resourceClaimTemplateName } = claim;
    if (!name) errors.push(required(`${field}.name`));
    else if (seen.has(name)) errors.push(duplicate(`${field}.name`, name));
    else errors.push(...validateDns1123Label(name, `${field}.name`));
    seen.add(name);
    if (resourceClaimName !== undefined && resourceClaimTemplateName !== undefined) {
      const detail = "at most one of `resourceClaimName` or `resourceClaimTemplateName` may be specified";
      errors.push(invalidValue(field, claim, detail));
    }
    if (resourceClaimName === undefined && resourceClaimTemplateName === undefined) {
      const detail = "must specify one of: `resourceClaimName`, `resourceClaimTemplateName`";
      errors.push(invalidValue(field, claim, detail));
    }
    for (const key of ["resourceClaimName", "resourceClaimTemplateName"] as const) {
      const value = claim[key];
      if (value !== undefined) errors.push(...validateDns1123Subdomain(value, `${field}.${key}`));
    }
  }
  return errors;
}
