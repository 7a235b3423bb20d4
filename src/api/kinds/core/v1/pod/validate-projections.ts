/** Validation of projected and downward API volumes. Their sources share a directory, so paths must be unique. */
import { validateDns1123Subdomain, validateRequired } from "#api/meta/checks.ts";
import { validateLabelSelector } from "#api/meta/labels.ts";
import { forbiddenField, invalidValue, notSupported, required } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import type {
  ClusterTrustBundleProjection,
  DownwardAPIVolumeFile,
  PodCertificateProjection,
  ProjectedVolumeSource,
  ServiceAccountTokenProjection,
  VolumeProjection,
} from "#api/types/core.v1.ts";
import {
  certificateLifetimeRangeOf,
  validateSignerAnnotations,
  validateSignerName,
} from "#api/kinds/certificates/v1/signer.ts";
import { keyTypes } from "#api/kinds/certificates/v1/x509.ts";
import { validateFileMode, validateKeyToPaths, validateLocalNonReservedPath } from "./paths.ts";
import { validateFieldRef, validateResourceFieldRef } from "./validate-env.ts";

const fieldsForVolumes = [
  "metadata.annotations",
  "metadata.labels",
  "metadata.name",
  "metadata.namespace",
  "metadata.uid",
];

export function validateProjectedVolume(source: ProjectedVolumeSource | undefined, path: string): FieldError[] {
  const errors = validateFileMode(source?.defaultMode, `${path}.defaultMode`);
  const taken = new Set<string>();
  for (const [index, projection] of (source?.sources ?? []).entries()) {
    const field = `${path}.sources[${index}]`;
    errors.push(...validateProjection(projection, { field, volume: path }));
    for (const { target, owner } of targetsOf(projection)) {
      if (taken.has(target)) errors.push(invalidValue(path, owner, "conflicting duplicate paths"));
      taken.add(target);
    }
    const count = Object.values(projection).filter((each) => each !== undefined).length;
    if (count > 1) errors.push(forbiddenField(field, "may not specify more than 1 volume type per source"));
  }
  return errors;
}

interface Paths {
  readonly field: string;
  readonly volume: string;
}

function validateProjection(projection: VolumeProjection, { field, volume }: Paths): FieldError[] {
  const { secret, configMap, downwardAPI, serviceAccountToken, clusterTrustBundle, podCertificate } = projection;
  const errors: FieldError[] = [];
  if (secret) {
    errors.push(...validateRequired(secret.name, `${field}.secret.name`));
    errors.push(...validateKeyToPaths(secret.items, `${field}.secret.items`));
  }
  if (configMap) {
    errors.push(...validateRequired(configMap.name, `${field}.configMap.name`));
    errors.push(...validateKeyToPaths(configMap.items, `${field}.configMap.items`));
  }
  for (const file of downwardAPI?.items ?? []) errors.push(...validateDownwardApiFile(file, `${field}.downwardAPI`));
  if (serviceAccountToken) errors.push(...validateToken(serviceAccountToken, { field, volume }));
  if (clusterTrustBundle) errors.push(...validateTrustBundle(clusterTrustBundle, `${field}.clusterTrustBundle`));
  if (podCertificate) errors.push(...validatePodCertificate(podCertificate, `${field}.podCertificate`));
  return errors;
}

function targetsOf(projection: VolumeProjection): { target: string; owner: string }[] {
  const { secret, configMap, downwardAPI, clusterTrustBundle, podCertificate } = projection;
  const certificates = [
    podCertificate?.credentialBundlePath,
    podCertificate?.keyPath,
    podCertificate?.certificateChainPath,
  ];
  return [
    ...(secret?.items ?? []).map((item) => ({ target: item.path, owner: secret?.name ?? "" })),
    ...(configMap?.items ?? []).map((item) => ({ target: item.path, owner: configMap?.name ?? "" })),
    ...(downwardAPI?.items ?? []).map((file) => ({ target: file.path, owner: file.path })),
    ...[clusterTrustBundle?.path, ...certificates].map((path) => ({ target: path ?? "", owner: path ?? "" })),
  ].filter(({ target }) => target);
}

export function validateDownwardApiFile(file: DownwardAPIVolumeFile, path: string): FieldError[] {
  const errors = [
    ...validateRequired(file.path, `${path}.path`),
    ...validateLocalNonReservedPath(file.path ?? "", `${path}.path`),
  ];
  if (file.fieldRef) {
    errors.push(...validateFieldRef(file.fieldRef, fieldsForVolumes, `${path}.fieldRef`));
    if (file.resourceFieldRef) {
      const detail = "fieldRef and resourceFieldRef can not be specified simultaneously";
      errors.push(invalidValue(path, "resource", detail));
    }
  } else if (file.resourceFieldRef) {
    const field = `${path}.resourceFieldRef`;
    errors.push(...validateResourceFieldRef(file.resourceFieldRef, field, { inVolume: true }));
  } else {
    errors.push(required(path, "one of fieldRef and resourceFieldRef is required"));
  }
  return [...errors, ...validateFileMode(file.mode, `${path}.mode`)];
}

const tokenSecondsMin = 600;
const tokenSecondsMax = 2 ** 32;

function validateToken(token: ServiceAccountTokenProjection, { field, volume }: Paths): FieldError[] {
  const errors: FieldError[] = [];
  const seconds = token.expirationSeconds ?? 0;
  const secondsField = `${field}.serviceAccountToken.expirationSeconds`;
  if (seconds < tokenSecondsMin) {
    errors.push(invalidValue(secondsField, seconds, "may not specify a duration less than 10 minutes"));
  }
  if (seconds > tokenSecondsMax) {
    errors.push(invalidValue(secondsField, seconds, "may not specify a duration larger than 2^32 seconds"));
  }
  if (!token.path) errors.push(required(`${volume}.path`));
  else errors.push(...validateLocalNonReservedPath(token.path, `${volume}.path`));
  return errors;
}

function validateTrustBundle(bundle: ClusterTrustBundleProjection, path: string): FieldError[] {
  const errors: FieldError[] = [];
  if (bundle.name !== undefined && bundle.signerName !== undefined) {
    errors.push(invalidValue(path, bundle, "only one of name and signerName may be used"));
  } else if (bundle.name !== undefined) {
    if (bundle.name === "") errors.push(required(`${path}.name`, "must be a valid object name"));
    else errors.push(...validateDns1123Subdomain(bundle.name.replaceAll(":", "."), `${path}.name`));
    if (bundle.labelSelector) {
      const detail = "labelSelector must be unset if name is specified";
      errors.push(invalidValue(`${path}.labelSelector`, bundle.labelSelector, detail));
    }
  } else if (bundle.signerName !== undefined) {
    if (bundle.signerName === "") errors.push(required(`${path}.signerName`, "must be a valid signer name"));
    else errors.push(...validateSignerName(bundle.signerName, `${path}.signerName`));
    errors.push(...validateLabelSelector(bundle.labelSelector, `${path}.labelSelector`, { checkValues: true }));
  } else {
    errors.push(required(path, "either name or signerName must be specified"));
  }
  return [
    ...errors,
    ...validateRequired(bundle.path, `${path}.path`),
    ...validateLocalNonReservedPath(bundle.path ?? "", `${path}.path`),
  ];
}

function validatePodCertificate(certificate: PodCertificateProjection, path: string): FieldError[] {
  const { signerName = "", keyType = "", maxExpirationSeconds: seconds, userAnnotations } = certificate;
  const errors = [
    ...validateSignerName(signerName, `${path}.signerName`),
    ...validateSignerAnnotations(userAnnotations, `${path}.userAnnotations`),
  ];
  if (!keyTypes.some((each) => each === keyType)) errors.push(notSupported(`${path}.keyType`, keyType, keyTypes));
  const { min, max } = certificateLifetimeRangeOf(signerName);
  if (seconds !== undefined && (seconds < min || seconds > max)) {
    const detail = `if provided, maxExpirationSeconds must be ${seconds < min ? `>= ${min}` : `<= ${max}`}`;
    errors.push(invalidValue(`${path}.maxExpirationSeconds`, seconds, detail));
  }
  const fields = (["credentialBundlePath", "keyPath", "certificateChainPath"] as const).filter(
    (each) => certificate[each],
  );
  if (fields.length === 0) {
    errors.push(required(path, "specify at least one of credentialBundlePath, keyPath, and certificateChainPath"));
  }
  return [
    ...errors,
    ...fields.flatMap((field) => validateLocalNonReservedPath(certificate[field]!, `${path}.${field}`)),
  ];
}
