/** Validation of pod specs in pods and pod templates. */
import {
  toInvalidFieldErrors,
  validateDns1123Label,
  validateDns1123Subdomain,
  validateIp,
  validateOneOf,
  validateOptionalOneOf,
  validateQualifiedName,
} from "#api/meta/checks.ts";
import { validateLabels } from "#api/meta/labels.ts";
import { checkDns1123SubdomainWithUnderscore, checkRange } from "#api/meta/names.ts";
import { compareQuantities, formatQuantity, tryParseQuantity } from "#api/meta/quantity.ts";
import { duplicate, forbiddenField, invalidValue, required } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import type { ObjectMeta } from "#api/types/meta.v1.ts";
import type { HostAlias, PodDNSConfig, PodSpec } from "#api/types/core.v1.ts";
import { getKey } from "#lib/base/index.ts";
import { Cache } from "#lib/cache/index.ts";
import { aggregateRequests, validateResources } from "./resources.ts";
import { validateContainers, validateEphemeralContainers, validateInitContainers } from "./validate-containers.ts";
import type { ContainerValidationContext } from "./validate-containers.ts";
import { validateOs } from "./validate-os.ts";
import { validateAffinity, validateTolerations, validateTopologySpread } from "./validate-scheduling.ts";
import { validateHostUsers, validatePodSecurityContext } from "./validate-security.ts";
import { validateResourceClaims, validateVolumes } from "./validate-volumes.ts";

export const int32Max = 2 ** 31 - 1;

interface PodSpecContext {
  /** The pod's metadata. Absent for templates. */
  readonly meta?: ObjectMeta;
  readonly path: string;
}

/** JSON of specs that passed validation. Pods from one template have equal specs, so they are validated only once. */
const validSpecs = new Cache<string, true>({
  name: "valid-pod-specs",
  bytesMax: 2 * 1024 * 1024,
  ageMs: 5 * 60_000,
  bytesOf: () => 0,
});
const textLengthMax = 4_096;

export function validatePodSpec(spec: PodSpec, context: PodSpecContext): FieldError[] {
  // An ephemeral volume's claim name contains the pod name, so the result cannot be cached.
  if (spec.volumes?.some(({ ephemeral }) => ephemeral)) return validateSpec(spec, context);
  const text = `${context.meta === undefined ? "template" : "pod"} ${JSON.stringify(spec)}`;
  if (validSpecs.get(text)) return [];
  const errors = validateSpec(spec, context);
  if (errors.length === 0 && text.length <= textLengthMax) validSpecs.set(text, true);
  return errors;
}

function validateSpec(spec: PodSpec, { meta, path }: PodSpecContext): FieldError[] {
  const volumes = validateVolumes(spec.volumes, meta, `${path}.volumes`);
  const claims = spec.resourceClaims ?? [];
  const containerContext: ContainerValidationContext = {
    spec,
    volumes: volumes.byName,
    claimNames: new Set(claims.map((each) => each.name).filter((name) => name)),
  };
  return [
    ...(spec.terminationGracePeriodSeconds === undefined ? [required(`${path}.terminationGracePeriodSeconds`)] : []),
    ...volumes.errors,
    ...validateResourceClaims(claims, `${path}.resourceClaims`),
    ...validateContainers(containerContext, `${path}.containers`),
    ...validateInitContainers(containerContext, `${path}.initContainers`),
    ...validateEphemeralContainers(containerContext, `${path}.ephemeralContainers`),
    ...validatePodResources(spec, `${path}.resources`),
    ...validateHostNetworkPorts(spec, { path, isPod: meta !== undefined }),
    ...validateOneOf(`${path}.restartPolicy`, spec.restartPolicy, ["Always", "OnFailure", "Never"]),
    ...validateOneOf(`${path}.dnsPolicy`, spec.dnsPolicy, [
      "ClusterFirstWithHostNet",
      "ClusterFirst",
      "Default",
      "None",
    ]),
    ...validateLabels(spec.nodeSelector, `${path}.nodeSelector`),
    ...validatePodSecurityContext(spec.securityContext, spec, `${path}.securityContext`),
    ...validateAffinity(spec.affinity, `${path}.affinity`),
    ...validateDnsConfig(spec.dnsConfig, spec.dnsPolicy, `${path}.dnsConfig`),
    ...validateGates(spec, path),
    ...validateTopologySpread(spec.topologySpreadConstraints, `${path}.topologySpreadConstraints`),
    ...validateHostUsers(spec, path),
    ...validateNames(spec, path),
    ...validateNumbers(spec, path),
    ...validateTolerations(spec.tolerations, `${path}.tolerations`),
    ...validateHostAliases(spec.hostAliases, `${path}.hostAliases`),
    ...validateOptionalOneOf(`${path}.preemptionPolicy`, spec.preemptionPolicy, ["PreemptLowerPriority", "Never"]),
    ...(spec.overhead ? validateResources({ limits: spec.overhead }, `${path}.overhead`) : []),
    ...validateOs(spec, path),
  ];
}

function validateNames(spec: PodSpec, path: string): FieldError[] {
  const errors: FieldError[] = [];
  for (const field of ["serviceAccountName", "nodeName", "priorityClassName"] as const) {
    const name = spec[field];
    if (name) errors.push(...validateDns1123Subdomain(name, `${path}.${field}`));
  }
  if (spec.runtimeClassName !== undefined) {
    errors.push(...validateDns1123Subdomain(spec.runtimeClassName, `${path}.runtimeClassName`));
  }
  for (const field of ["hostname", "subdomain"] as const) {
    const name = spec[field];
    if (name) errors.push(...validateDns1123Label(name, `${path}.${field}`));
  }
  if (spec.hostnameOverride !== undefined) errors.push(...validateHostnameOverride(spec, path));
  return errors;
}

function validateHostnameOverride(spec: PodSpec, path: string): FieldError[] {
  const field = `${path}.hostnameOverride`;
  const errors = validateDns1123Subdomain(spec.hostnameOverride ?? "", field);
  if ((spec.hostnameOverride ?? "").length > 64) {
    errors.push(invalidValue(field, spec.hostnameOverride, "must be no more than 64 characters"));
  }
  if (spec.setHostnameAsFQDN) {
    errors.push(forbiddenField(field, "cannot be set when setHostnameAsFQDN is true"));
  }
  if (spec.hostNetwork) errors.push(forbiddenField(field, "cannot be set when hostNetwork is true"));
  return errors;
}

function validateNumbers(spec: PodSpec, path: string): FieldError[] {
  const deadline = spec.activeDeadlineSeconds;
  if (deadline === undefined) return [];
  return toInvalidFieldErrors(`${path}.activeDeadlineSeconds`, deadline, checkRange(deadline, 1, int32Max));
}

function validateGates(spec: PodSpec, path: string): FieldError[] {
  const errors: FieldError[] = [];
  for (const [index, gate] of (spec.readinessGates ?? []).entries()) {
    errors.push(...validateQualifiedName(gate.conditionType ?? "", `${path}.readinessGates[${index}].conditionType`));
  }
  const seen = new Set<string>();
  for (const [index, { name = "" }] of (spec.schedulingGates ?? []).entries()) {
    const field = `${path}.schedulingGates[${index}]`;
    errors.push(...validateQualifiedName(name, field));
    if (seen.has(name)) errors.push(duplicate(field, name));
    seen.add(name);
  }
  return errors;
}

/**
 * Validates pod-level resources (KEP-2837): requests must be at least the sum of the containers' requests, and no
 * container's limit may exceed the pod's.
 */
function validatePodResources(spec: PodSpec, path: string): FieldError[] {
  const resources = spec.resources;
  if (!resources) return [];
  const errors: FieldError[] = [];
  if (resources.claims)
    errors.push(forbiddenField(`${path}.claims`, "claims may not be set for Resources at pod-level"));
  errors.push(...validateResources(resources, path, { podLevel: true }));
  for (const [name, needed] of aggregateRequests(spec)) {
    const requested = tryParseQuantity(getKey(resources.requests, name) ?? "");
    if (!requested || compareQuantities(needed, requested) <= 0) continue;
    const detail = `must be greater than or equal to aggregate container requests of ${formatQuantity(needed)}`;
    errors.push(invalidValue(`${path}.requests[${name}]`, formatQuantity(requested), detail));
  }
  for (const [index, container] of (spec.containers ?? []).entries()) {
    for (const [name, text] of Object.entries(container.resources?.limits ?? {})) {
      const limit = tryParseQuantity(text);
      const ceiling = tryParseQuantity(getKey(resources.limits, name) ?? "");
      if (!limit || !ceiling || compareQuantities(limit, ceiling) <= 0) continue;
      const detail = `must be less than or equal to pod limits of ${formatQuantity(ceiling)}`;
      errors.push(invalidValue(`${path}.containers[${index}][${name}].limits`, formatQuantity(limit), detail));
    }
  }
  return errors;
}

/** With host networking, the host port must equal the container port. Templates may omit the host port. */
function validateHostNetworkPorts(
  spec: PodSpec,
  { path, isPod }: { readonly path: string; readonly isPod: boolean },
): FieldError[] {
  if (!spec.hostNetwork) return [];
  const errors: FieldError[] = [];
  for (const [index, container] of (spec.containers ?? []).entries()) {
    for (const [portIndex, { hostPort = 0, containerPort }] of (container.ports ?? []).entries()) {
      if (hostPort === containerPort || (hostPort === 0 && !isPod)) continue;
      const field = `${path}.containers[${index}].ports[${portIndex}].hostPort`;
      errors.push(invalidValue(field, hostPort, "must match `containerPort` when `hostNetwork` is true"));
    }
  }
  return errors;
}

// These limits come from the libc resolver.
const nameserversMax = 3;
const searchesMax = 32;
const searchesLengthMax = 2048;

function validateDnsConfig(config: PodDNSConfig | undefined, policy: string | undefined, path: string): FieldError[] {
  const nameservers = config?.nameservers ?? [];
  if (policy === "None") {
    if (!config) return [required(path, "must provide `dnsConfig` when `dnsPolicy` is None")];
    if (nameservers.length === 0) {
      const detail = "must provide at least one DNS nameserver when `dnsPolicy` is None";
      return [required(`${path}.nameservers`, detail)];
    }
  }
  const errors: FieldError[] = [];
  const searches = config?.searches ?? [];
  if (nameservers.length > nameserversMax) {
    const detail = `must not have more than ${nameserversMax} nameservers`;
    errors.push(invalidValue(`${path}.nameservers`, nameservers, detail));
  }
  errors.push(...nameservers.flatMap((each, index) => validateIp(each, `${path}.nameservers[${index}]`)));
  if (searches.length > searchesMax) {
    errors.push(invalidValue(`${path}.searches`, searches, `must not have more than ${searchesMax} search paths`));
  }
  if (searches.join(" ").length > searchesLengthMax) {
    const detail = `must not have more than ${searchesLengthMax} characters (including spaces) in the search list`;
    errors.push(invalidValue(`${path}.searches`, searches, detail));
  }
  for (const [index, search] of searches.entries()) {
    if (search === ".") continue;
    const name = search.replace(/\.$/, "");
    errors.push(...toInvalidFieldErrors(`${path}.searches[${index}]`, name, checkDns1123SubdomainWithUnderscore(name)));
  }
  for (const [index, option] of (config?.options ?? []).entries()) {
    if (!option.name) errors.push(required(`${path}.options[${index}]`, "must not be empty"));
  }
  return errors;
}

function validateHostAliases(aliases: readonly HostAlias[] | undefined, path: string): FieldError[] {
  return (aliases ?? []).flatMap((alias, index) => [
    ...validateIp(alias.ip ?? "", `${path}[${index}].ip`),
    ...(alias.hostnames ?? []).flatMap((name, nameIndex) =>
      validateDns1123Subdomain(name, `${path}[${index}].hostnames[${nameIndex}]`),
    ),
  ]);
}
