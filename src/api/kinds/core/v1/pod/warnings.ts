/**
 * Warnings for valid pod specs that are probably mistakes. They are sent as `Warning:` headers, which kubectl prints.
 */
import { firstIndexByElement, lookupTable, duplicateChecker } from "#lib/base/index.ts";
import { checkDns1123Label } from "#api/meta/names.ts";
import type { Draft, KubeObject } from "#api/meta/object.ts";
import { semanticallyEqual } from "#api/meta/equality.ts";
import { quantityMilliValue, tryParseQuantity } from "#api/meta/quantity.ts";
import type { Container, Pod, PodSpec, PodTemplateSpec } from "#api/types/core.v1.ts";

export function podWarnings(pod: Draft<Pod>, old: Draft<Pod> | undefined): string[] {
  const warnings: string[] = [];
  const name = pod.metadata.name ?? "";
  const messages = checkDns1123Label(name);
  if (!old && messages.length > 0) {
    const why =
      "this is used in the Pod's hostname, which can result in surprising behavior; a DNS label is recommended";
    warnings.push(`metadata.name: ${why}: [${messages.join(" ")}]`);
  }
  return [...warnings, ...specWarnings(pod.spec, old?.spec, "spec")];
}

/** Warns if a new workload's name is not a DNS label, because it becomes part of its pods' hostnames. */
export function hostnameWarnings(object: KubeObject, old: KubeObject | undefined): string[] {
  const messages = old ? [] : checkDns1123Label(object.metadata.name ?? "");
  if (messages.length === 0) return [];
  const why =
    "this is used in Pod names and hostnames, which can result in surprising behavior; a DNS label is recommended";
  return [`metadata.name: ${why}: [${messages.join(" ")}]`];
}

export function templateWarnings(
  template: PodTemplateSpec | undefined,
  old: PodTemplateSpec | undefined,
  path: string,
): string[] {
  return specWarnings(template?.spec, old?.spec, `${path}.spec`);
}

/** An unchanged spec has no warnings. */
function specWarnings(spec: PodSpec | undefined, old: PodSpec | undefined, path: string): string[] {
  if (!spec || (old && semanticallyEqual(spec, old))) return [];
  return [
    ...nodeLabelWarnings(spec, path),
    ...nameWarnings(spec, path),
    ...graceWarnings(spec, path),
    ...spreadWarnings(spec, path),
    ...(["initContainers", "containers"] as const).flatMap((list) =>
      (spec[list] ?? []).flatMap((container, index) => containerWarnings(container, `${path}.${list}[${index}]`)),
    ),
  ];
}

const replacedLabels = lookupTable<string>({
  "beta.kubernetes.io/arch": 'deprecated since v1.14; use "kubernetes.io/arch" instead',
  "beta.kubernetes.io/os": 'deprecated since v1.14; use "kubernetes.io/os" instead',
  "beta.kubernetes.io/instance-type": 'deprecated since v1.17; use "node.kubernetes.io/instance-type" instead',
  "failure-domain.beta.kubernetes.io/region": 'deprecated since v1.17; use "topology.kubernetes.io/region" instead',
  "failure-domain.beta.kubernetes.io/zone": 'deprecated since v1.17; use "topology.kubernetes.io/zone" instead',
});

function nodeLabelWarnings(spec: PodSpec, path: string): string[] {
  return Object.keys(spec.nodeSelector ?? {})
    .filter((key) => Object.hasOwn(replacedLabels, key))
    .map((key) => `${path}.nodeSelector[${key}]: ${replacedLabels[key]}`);
}

function nameWarnings(spec: PodSpec, path: string): string[] {
  const warnings: string[] = [];
  const secrets = (spec.imagePullSecrets ?? []).map((each) => each.name ?? "");
  const isSecretRepeated = duplicateChecker(secrets);
  for (const [index, name] of secrets.entries()) {
    const field = `${path}.imagePullSecrets[${index}].name`;
    if (name === "") warnings.push(`${field}: invalid empty name ""`);
    else if (isSecretRepeated(index)) warnings.push(`${field}: duplicate name ${JSON.stringify(name)}`);
  }
  const addresses = (spec.hostAliases ?? []).map((each) => each.ip ?? "");
  const isAddressRepeated = duplicateChecker(addresses);
  for (const [index, ip] of addresses.entries()) {
    if (!isAddressRepeated(index)) continue;
    warnings.push(`${path}.hostAliases[${index}].ip: duplicate ip ${JSON.stringify(ip)}`);
  }
  return warnings;
}

function graceWarnings(spec: PodSpec, path: string): string[] {
  if ((spec.terminationGracePeriodSeconds ?? 0) >= 0) return [];
  const field = `${path}.terminationGracePeriodSeconds`;
  return [`${field}: must be >= 0; negative values are invalid and will be treated as 1`];
}

function spreadWarnings(spec: PodSpec, path: string): string[] {
  return (spec.topologySpreadConstraints ?? []).flatMap((constraint, index) => {
    if (constraint.labelSelector) return [];
    const field = `${path}.topologySpreadConstraints[${index}].labelSelector`;
    return [`${field}: a null labelSelector results in matching no pod`];
  });
}

function containerWarnings(container: Container, path: string): string[] {
  const warnings: string[] = [];
  const variables = (container.env ?? []).map((each) => each.name);
  const isVariableRepeated = duplicateChecker(variables);
  for (const [index, name] of variables.entries()) {
    if (!isVariableRepeated(index)) continue;
    const what = `hides previous definition of ${JSON.stringify(name)}, which may be dropped when using apply`;
    warnings.push(`${path}.env[${index}]: ${what}`);
  }
  const ports = (container.ports ?? []).map((each) => `${each.protocol}/${each.containerPort}/${each.hostPort ?? 0}`);
  const firstPorts = firstIndexByElement(ports);
  for (const [index, port] of ports.entries()) {
    const first = firstPorts.get(port)!;
    if (first < index) warnings.push(`${path}.ports[${index}]: duplicate port definition with ${path}.ports[${first}]`);
  }
  for (const list of ["limits", "requests"] as const) {
    for (const name of ["memory", "ephemeral-storage"]) {
      const text = container.resources?.[list]?.[name];
      const quantity = text === undefined ? undefined : tryParseQuantity(text);
      if (!quantity || quantityMilliValue(quantity) % 1000n === 0n) continue;
      const field = `${path}.resources.${list}[${name}]`;
      warnings.push(`${field}: fractional byte value ${JSON.stringify(text)} is invalid, must be an integer`);
    }
  }
  return warnings;
}
