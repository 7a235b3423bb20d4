/** Validation of Services. */
import type { Draft } from "#api/meta/object.ts";
import { isIp } from "#lib/base/index.ts";
import { validateCidr } from "#api/meta/checks.ts";
import {
  validateDns1123Label,
  validateDns1123Subdomain,
  validateIp,
  validateOneOf,
  validateOptionalOneOf,
  validatePortNumber,
  validatePortNumberOrName,
  validateQualifiedName,
} from "#api/meta/checks.ts";
import { validateLabels } from "#api/meta/labels.ts";
import { duplicate, forbiddenField, invalidValue, required } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import type {
  LoadBalancerIngress,
  Service,
  ServicePort,
  ServiceSpec,
  SessionAffinityConfig,
} from "#api/types/core.v1.ts";
import { isExternallyAccessible, isHeadless, isLoadBalancer, needsHealthCheckPort } from "./kinds.ts";
import { validateClusterIps, validateClusterIpsUpdate } from "./validate-addresses.ts";
import { validateNonSpecialIp } from "../addresses.ts";
import { sourceRangesAnnotation } from "./annotations.ts";

const protocols = ["SCTP", "TCP", "UDP"];
const types = ["ClusterIP", "ExternalName", "LoadBalancer", "NodePort"];
const affinitySecondsMax = 86400;
/** Each node holds one rule for each pair of a port and a source range. Kubernetes has no such limit. */
const sourceRulesMax = 20_000;

export function validateService(service: Draft<Service>): FieldError[] {
  const spec = service.spec ?? ({} as ServiceSpec);
  const errors: FieldError[] = [];
  if (!spec.ports?.length && !isHeadless(service) && spec.type !== "ExternalName") errors.push(required("spec.ports"));
  errors.push(
    ...validateType(service, spec),
    ...validatePorts(spec),
    ...validateLabels(spec.selector, "spec.selector"),
    ...validateOneOf("spec.sessionAffinity", spec.sessionAffinity, ["ClientIP", "None"]),
    ...validateAffinity(spec, "spec.sessionAffinityConfig"),
    ...(spec.type === "ExternalName" ? [] : validateClusterIps(service)),
    ...validateExternalIps(spec.externalIPs ?? [], "spec.externalIPs"),
    ...validateOneOf("spec.type", spec.type, types),
    ...validateSourceRanges(service),
    ...validateLoadBalancerFields(service, spec),
    ...validateTrafficPolicies(service, spec),
  );
  return errors;
}

function validateType(service: Draft<Service>, spec: ServiceSpec): FieldError[] {
  if ((spec.type === "LoadBalancer" || spec.type === "NodePort") && isHeadless(service)) {
    return [invalidValue("spec.clusterIPs[0]", "None", `may not be set to 'None' for ${spec.type} services`)];
  }
  if (spec.type !== "ExternalName") return [];
  const errors: FieldError[] = [];
  const detail = "may not be set for ExternalName services";
  if (spec.clusterIPs?.length) errors.push(forbiddenField("spec.clusterIPs", detail));
  if (spec.ipFamilies?.length) errors.push(forbiddenField("spec.ipFamilies", detail));
  if (spec.ipFamilyPolicy !== undefined) errors.push(forbiddenField("spec.ipFamilyPolicy", detail));
  const name = (spec.externalName ?? "").replace(/\.$/, "");
  errors.push(...(name === "" ? [required("spec.externalName")] : validateDns1123Subdomain(name, "spec.externalName")));
  return errors;
}

function validatePorts(spec: ServiceSpec): FieldError[] {
  const ports = spec.ports ?? [];
  const errors: FieldError[] = [];
  const names = new Set<string>();
  const seen = { port: new Set<string>(), nodePort: new Set<string>() };
  for (const [index, port] of ports.entries()) {
    const path = `spec.ports[${index}]`;
    errors.push(...validatePort(port, path));
    if (port.name) {
      errors.push(...validateDns1123Label(port.name, `${path}.name`));
      if (names.has(port.name)) errors.push(duplicate(`${path}.name`, port.name));
      names.add(port.name);
    } else if (ports.length > 1) {
      errors.push(required(`${path}.name`));
    }
    if (port.nodePort && spec.type === "ClusterIP") {
      errors.push(forbiddenField(`${path}.nodePort`, "may not be used when `type` is 'ClusterIP'"));
    }
    const nodeKey = `${port.protocol}/${port.nodePort}`;
    if (port.nodePort && seen.nodePort.has(nodeKey)) errors.push(duplicate(`${path}.nodePort`, port.nodePort));
    if (port.nodePort) seen.nodePort.add(nodeKey);
    const key = `${port.protocol}/${port.port}`;
    if (seen.port.has(key)) errors.push(duplicate(path, { protocol: port.protocol, port: port.port }));
    seen.port.add(key);
  }
  return errors;
}

function validatePort(port: ServicePort, path: string): FieldError[] {
  return [
    ...validatePortNumber(port.port ?? 0, `${path}.port`),
    ...validateOneOf(`${path}.protocol`, port.protocol, protocols),
    ...validatePortNumberOrName(port.targetPort, `${path}.targetPort`),
    ...(port.appProtocol === undefined ? [] : validateQualifiedName(port.appProtocol, `${path}.appProtocol`)),
  ];
}

function validateAffinity(spec: ServiceSpec, path: string): FieldError[] {
  if (spec.sessionAffinity === "None" && spec.sessionAffinityConfig) {
    return [forbiddenField(path, "must not be set when session affinity is None")];
  }
  return spec.sessionAffinity === "ClientIP" ? validateClientAffinity(spec.sessionAffinityConfig, path) : [];
}

function validateClientAffinity(config: SessionAffinityConfig | undefined, path: string): FieldError[] {
  const detail = "when session affinity type is ClientIP";
  if (!config) return [required(path, detail)];
  if (!config.clientIP) return [required(`${path}.clientIP`, detail)];
  const field = `${path}.clientIP.timeoutSeconds`;
  const seconds = config.clientIP.timeoutSeconds;
  if (seconds === undefined) return [required(field, detail)];
  if (seconds > 0 && seconds <= affinitySecondsMax) return [];
  return [invalidValue(field, seconds, `must be greater than 0 and less than ${affinitySecondsMax}`)];
}

function validateExternalIps(addresses: readonly string[], path: string): FieldError[] {
  return addresses.flatMap((address, index) => {
    const field = `${path}[${index}]`;
    return isIp(address) ? validateNonSpecialIp(address, field) : validateIp(address, field);
  });
}

function validateSourceRanges(service: Draft<Service>): FieldError[] {
  const ranges = service.spec?.loadBalancerSourceRanges ?? [];
  const annotation = service.metadata.annotations?.[sourceRangesAnnotation];
  const errors: FieldError[] = [];
  const onlyFor = (path: string): void => {
    if (!isLoadBalancer(service)) errors.push(forbiddenField(path, "may only be used when `type` is 'LoadBalancer'"));
  };
  if (ranges.length > 0) {
    const path = "spec.LoadBalancerSourceRanges";
    onlyFor(path);
    errors.push(...ranges.flatMap((range, index) => validateCidr(range.trim(), `${path}[${index}]`)));
  } else if (annotation !== undefined) {
    const path = `metadata.annotations[${sourceRangesAnnotation}]`;
    onlyFor(path);
    if (annotation.trim() !== "") {
      errors.push(...annotation.split(",").flatMap((range) => validateCidr(range.trim(), path)));
    }
  }
  const rangeCount = ranges.length || (annotation?.split(",").length ?? 0);
  if (rangeCount * (service.spec?.ports?.length ?? 0) > sourceRulesMax) {
    const detail = `the number of source ranges times the number of ports must be at most ${sourceRulesMax}`;
    errors.push(forbiddenField("spec.LoadBalancerSourceRanges", detail));
  }
  return errors;
}

function validateLoadBalancerFields(service: Draft<Service>, spec: ServiceSpec): FieldError[] {
  const detail = "may only be used when `type` is 'LoadBalancer'";
  if (isLoadBalancer(service)) {
    return [
      ...(spec.allocateLoadBalancerNodePorts === undefined ? [required("allocateLoadBalancerNodePorts")] : []),
      ...(spec.loadBalancerClass === undefined
        ? []
        : validateQualifiedName(spec.loadBalancerClass, "spec.loadBalancerClass")),
    ];
  }
  const errors: FieldError[] = [];
  if (spec.allocateLoadBalancerNodePorts !== undefined) {
    errors.push(forbiddenField("spec.allocateLoadBalancerNodePorts", detail));
  }
  if (spec.loadBalancerClass !== undefined) errors.push(forbiddenField("spec.loadBalancerClass", detail));
  return errors;
}

function validateTrafficPolicies(service: Draft<Service>, spec: ServiceSpec): FieldError[] {
  const errors: FieldError[] = [];
  if (isExternallyAccessible(service)) {
    errors.push(...validateOneOf("spec.externalTrafficPolicy", spec.externalTrafficPolicy, ["Cluster", "Local"]));
  } else if (spec.externalTrafficPolicy) {
    const detail = "may only be set for externally-accessible services";
    errors.push(invalidValue("spec.externalTrafficPolicy", spec.externalTrafficPolicy, detail));
  }
  // If the port is needed and missing, the API server allocates it after validation.
  if (spec.healthCheckNodePort) {
    const path = "spec.healthCheckNodePort";
    if (needsHealthCheckPort(service)) errors.push(...validatePortNumber(spec.healthCheckNodePort, path));
    else {
      const detail = "may only be set when `type` is 'LoadBalancer' and `externalTrafficPolicy` is 'Local'";
      errors.push(invalidValue(path, spec.healthCheckNodePort, detail));
    }
  }
  const policies = ["Cluster", "Local"];
  errors.push(
    ...validateOptionalOneOf("spec.internalTrafficPolicy", spec.internalTrafficPolicy, policies),
    ...validateOptionalOneOf("spec.trafficDistribution", spec.trafficDistribution, [
      "PreferClose",
      "PreferSameNode",
      "PreferSameZone",
    ]),
  );
  return errors;
}

export function validateServiceUpdate(next: Draft<Service>, old: Draft<Service>): FieldError[] {
  const errors = validateClusterIpsUpdate(next, old);
  if (isLoadBalancer(old) && isLoadBalancer(next) && next.spec?.loadBalancerClass !== old.spec?.loadBalancerClass) {
    const value = next.spec?.loadBalancerClass ?? null;
    errors.push(invalidValue("spec.loadBalancerClass", value, "may not change once set"));
  }
  const before = old.spec?.healthCheckNodePort;
  if (before && needsHealthCheckPort(old) && needsHealthCheckPort(next) && next.spec?.healthCheckNodePort !== before) {
    errors.push(forbiddenField("spec.healthCheckNodePort", "field is immutable"));
  }
  return errors;
}

export function validateServiceStatusUpdate(service: Draft<Service>): FieldError[] {
  const ingress = service.status?.loadBalancer?.ingress ?? [];
  const path = "status.loadBalancer.ingress";
  if (ingress.length > 0 && !isLoadBalancer(service)) {
    return [forbiddenField(path, "may only be used when `spec.type` is 'LoadBalancer'")];
  }
  return ingress.flatMap((each, index) => validateIngress(each, `${path}[${index}]`));
}

function validateIngress({ ip, ipMode, hostname }: LoadBalancerIngress, path: string): FieldError[] {
  const errors: FieldError[] = [];
  if (ip) {
    errors.push(...validateIp(ip, `${path}.ip`));
    if (ipMode === undefined) errors.push(required(`${path}.ipMode`, "must be specified when `ip` is set"));
    else errors.push(...validateOptionalOneOf(`${path}.ipMode`, ipMode, ["Proxy", "VIP"]));
  } else if (ipMode !== undefined) {
    errors.push(forbiddenField(`${path}.ipMode`, "may not be specified when `ip` is not set"));
  }
  if (hostname) {
    errors.push(...validateDns1123Subdomain(hostname, `${path}.hostname`));
    if (isIp(hostname)) {
      errors.push(invalidValue(`${path}.hostname`, hostname, "must be a DNS name, not an IP address"));
    }
  }
  return errors;
}
