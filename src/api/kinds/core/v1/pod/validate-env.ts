/** Validation of environment variables, and of the field references that they share with downward API volumes. */
import { toInvalidFieldErrors, validateDns1123Subdomain, validateQualifiedName } from "#api/meta/checks.ts";
import { checkConfigMapKey, checkEnvironmentName } from "#api/meta/names.ts";
import { formatQuantity, tryParseQuantity } from "#api/meta/quantity.ts";
import { invalidValue, notSupported, required } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import type {
  ConfigMapKeySelector,
  EnvFromSource,
  EnvVar,
  EnvVarSource,
  FileKeySelector,
  ObjectFieldSelector,
  ResourceFieldSelector,
} from "#api/types/core.v1.ts";
import { validateLocalNonReservedPath } from "./paths.ts";

const fieldsForEnvironment = [
  "metadata.name",
  "metadata.namespace",
  "metadata.uid",
  "spec.nodeName",
  "spec.serviceAccountName",
  "status.hostIP",
  "status.hostIPs",
  "status.podIP",
  "status.podIPs",
];
/** All downward API fields. References to other fields are conversion errors upstream. */
const knownFields: ReadonlySet<string> = new Set([
  ...fieldsForEnvironment,
  "metadata.annotations",
  "metadata.labels",
  "spec.restartPolicy",
  "spec.schedulerName",
  "status.phase",
]);
const containerResources = [
  "limits.cpu",
  "limits.ephemeral-storage",
  "limits.memory",
  "requests.cpu",
  "requests.ephemeral-storage",
  "requests.memory",
];
const hugePagesResource = /^(?:limits|requests)\.hugepages-/;
const cpuDivisors = ["1m", "1"];
const byteDivisors = ["1", "1k", "1M", "1G", "1T", "1P", "1E", "1Ki", "1Mi", "1Gi", "1Ti", "1Pi", "1Ei"];

export function validateEnv(variables: readonly EnvVar[] | undefined, path: string): FieldError[] {
  return (variables ?? []).flatMap((variable, index) => [
    ...(variable.name
      ? toInvalidFieldErrors(`${path}[${index}].name`, variable.name, checkEnvironmentName(variable.name))
      : [required(`${path}[${index}].name`)]),
    ...validateValueFrom(variable, `${path}[${index}].valueFrom`),
  ]);
}

function validateValueFrom({ value, valueFrom }: EnvVar, path: string): FieldError[] {
  if (!valueFrom) return [];
  const errors = validateSources(valueFrom, path);
  const count = Object.values(valueFrom).filter((each) => each !== undefined).length;
  if (count === 0) {
    const detail =
      "must specify one of: `fieldRef`, `resourceFieldRef`, `configMapKeyRef`, `secretKeyRef` or `fileKeyRef`";
    errors.push(invalidValue(path, "", detail));
  } else if (value) {
    errors.push(invalidValue(path, "", "may not be specified when `value` is not empty"));
  } else if (count > 1) {
    errors.push(invalidValue(path, "", "may not have more than one field specified at a time"));
  }
  return errors;
}

function validateSources(source: EnvVarSource, path: string): FieldError[] {
  const errors: FieldError[] = [];
  if (source.fieldRef) errors.push(...validateFieldRef(source.fieldRef, fieldsForEnvironment, `${path}.fieldRef`));
  if (source.resourceFieldRef) {
    errors.push(...validateResourceFieldRef(source.resourceFieldRef, `${path}.resourceFieldRef`));
  }
  if (source.configMapKeyRef) errors.push(...validateKeyRef(source.configMapKeyRef, `${path}.configMapKeyRef`));
  if (source.secretKeyRef) errors.push(...validateKeyRef(source.secretKeyRef, `${path}.secretKeyRef`));
  if (source.fileKeyRef) errors.push(...validateFileKeyRef(source.fileKeyRef, `${path}.fileKeyRef`));
  return errors;
}

function validateKeyRef(reference: ConfigMapKeySelector, path: string): FieldError[] {
  const key = reference.key ?? "";
  return [
    ...validateDns1123Subdomain(reference.name ?? "", `${path}.name`),
    ...(key === "" ? [required(`${path}.key`)] : toInvalidFieldErrors(`${path}.key`, key, checkConfigMapKey(key))),
  ];
}

function validateFileKeyRef(reference: FileKeySelector, path: string): FieldError[] {
  const errors: FieldError[] = [];
  if (!reference.key) errors.push(required(`${path}.key`));
  else errors.push(...toInvalidFieldErrors(`${path}.key`, reference.key, checkEnvironmentName(reference.key)));
  if (!reference.volumeName) errors.push(required(`${path}.volumeName`));
  if (!reference.path) errors.push(required(`${path}.path`));
  else errors.push(...validateLocalNonReservedPath(reference.path, `${path}.path`));
  return errors;
}

/** `fields` are the allowed paths. Single labels and annotations are always allowed. */
export function validateFieldRef(
  reference: ObjectFieldSelector,
  fields: readonly string[],
  path: string,
): FieldError[] {
  if (!reference.apiVersion) return [required(`${path}.apiVersion`)];
  if (!reference.fieldPath) return [required(`${path}.fieldPath`)];
  const fieldPath = reference.fieldPath;
  const subscripted = /^(.*)\['(.*)'\]$/.exec(fieldPath);
  const base = subscripted?.[1] ?? fieldPath;
  if (reference.apiVersion !== "v1") {
    const detail = `error converting fieldPath: unsupported pod version: ${reference.apiVersion}`;
    return [invalidValue(`${path}.fieldPath`, fieldPath, detail)];
  }
  if (!knownFields.has(base)) {
    const detail = `error converting fieldPath: field label not supported: ${fieldPath}`;
    return [invalidValue(`${path}.fieldPath`, fieldPath, detail)];
  }
  if (subscripted) {
    const key = subscripted[2] ?? "";
    if (base === "metadata.annotations") return validateQualifiedName(key.toLowerCase(), path);
    if (base === "metadata.labels") return validateQualifiedName(key, path);
    return [invalidValue(path, base, "does not support subscript")];
  }
  return fields.includes(fieldPath) ? [] : [notSupported(`${path}.fieldPath`, fieldPath, [...fields].sort())];
}

/** In a volume the reference must name a container, because a volume does not belong to one. */
export function validateResourceFieldRef(
  reference: ResourceFieldSelector,
  path: string,
  options: { readonly inVolume?: boolean } = {},
): FieldError[] {
  const errors: FieldError[] = [];
  const resource = reference.resource ?? "";
  if (options.inVolume && !reference.containerName) errors.push(required(`${path}.containerName`));
  else if (resource === "") errors.push(required(`${path}.resource`));
  else if (!containerResources.includes(resource) && !hugePagesResource.test(resource)) {
    errors.push(notSupported(`${path}.resource`, resource, containerResources));
  }
  return [...errors, ...validateDivisor(resource, reference.divisor, `${path}.divisor`)];
}

function validateDivisor(resource: string, divisor: string | undefined, path: string): FieldError[] {
  const quantity = tryParseQuantity(divisor ?? "0");
  if (quantity?.nanos === 0n) return [];
  const text = quantity ? formatQuantity(quantity) : "";
  if (resource.endsWith(".cpu")) {
    if (cpuDivisors.includes(text)) return [];
    return [invalidValue(path, resource, "only divisor's values 1m and 1 are supported with the cpu resource")];
  }
  const what = hugePagesResource.test(resource)
    ? "hugepages"
    : resource.endsWith(".memory")
      ? "memory"
      : "local ephemeral storage";
  if (byteDivisors.includes(text)) return [];
  const detail = `only divisor's values ${byteDivisors.join(", ")} are supported with the ${what} resource`;
  return [invalidValue(path, resource, detail)];
}

export function validateEnvFrom(sources: readonly EnvFromSource[] | undefined, path: string): FieldError[] {
  const errors: FieldError[] = [];
  for (const [index, source] of (sources ?? []).entries()) {
    const field = `${path}[${index}]`;
    if (source.prefix) {
      errors.push(...toInvalidFieldErrors(`${field}.prefix`, source.prefix, checkEnvironmentName(source.prefix)));
    }
    if (source.configMapRef) errors.push(...validateSourceName(source.configMapRef.name, `${field}.configMapRef.name`));
    if (source.secretRef) errors.push(...validateSourceName(source.secretRef.name, `${field}.secretRef.name`));
    if (!source.configMapRef && !source.secretRef) {
      errors.push(invalidValue(path, "", "must specify one of: `configMapRef` or `secretRef`"));
    } else if (source.configMapRef && source.secretRef) {
      errors.push(invalidValue(path, "", "may not have more than one field specified at a time"));
    }
  }
  return errors;
}

function validateSourceName(name: string | undefined, path: string): FieldError[] {
  return name ? validateDns1123Subdomain(name, path) : [required(path)];
}
