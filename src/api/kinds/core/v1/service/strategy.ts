/**
 * Keeps allocated values of a Service in updates that omit them. When the type changes, values that the new type does
 * not have are removed.
 */
import { keepField } from "#api/kinds/resource-definition.ts";
import { semanticallyEqual } from "#api/meta/equality.ts";
import type { Draft } from "#api/meta/object.ts";
import type { Service, ServicePort, ServiceSpec } from "#api/types/core.v1.ts";
import { hasClusterIp, hasNodePorts, isExternallyAccessible, isLoadBalancer, needsHealthCheckPort } from "./kinds.ts";

export function prepareServiceForCreate(service: Draft<Service>): void {
  service.status = { loadBalancer: {} };
  const spec = service.spec;
  if (spec?.clusterIP && !spec.clusterIPs?.length) spec.clusterIPs = [spec.clusterIP];
}

export function prepareServiceForUpdate(next: Draft<Service>, old: Draft<Service>): void {
  keepField(next, old, "status");
  if (!next.spec || !old.spec) return;
  alignClusterIps(next.spec, old.spec);
  keepAllocated(next, old, next.spec, old.spec);
  releaseSecondFamily(next.spec, old.spec);
  dropForeignFields(next, old, next.spec, old.spec);
}

/** Setting the policy to `SingleStack` is enough to release the second address. */
function releaseSecondFamily(next: ServiceSpec, old: ServiceSpec): void {
  if (next.ipFamilyPolicy !== "SingleStack") return;
  for (const field of ["clusterIPs", "ipFamilies"] as const) {
    const values = next[field];
    if (values?.length === 2 && values.join() === old[field]?.join())
      Object.assign(next, { [field]: values.slice(0, 1) });
  }
}

/** `clusterIP` equals the first of `clusterIPs`. If a client changes only one of the two, the other follows. */
function alignClusterIps(next: ServiceSpec, old: ServiceSpec): void {
  const sameSingle = (next.clusterIP ?? "") === (old.clusterIP ?? "");
  const sameList = semanticallyEqual(next.clusterIPs, old.clusterIPs, "clusterIPs");
  if (!sameSingle && sameList) {
    if (!next.clusterIP) delete next.clusterIPs;
    else next.clusterIPs = [next.clusterIP, ...(next.clusterIPs ?? []).slice(1)];
  } else if (sameSingle && !sameList && next.clusterIP && !next.clusterIPs?.length) {
    delete next.clusterIP;
  } else if (next.clusterIP && !next.clusterIPs?.length) {
    next.clusterIPs = [next.clusterIP];
  }
}

function keepAllocated(next: Draft<Service>, old: Draft<Service>, spec: ServiceSpec, before: ServiceSpec): void {
  if (hasClusterIp(old) && hasClusterIp(next)) {
    if (!spec.clusterIP && before.clusterIP) spec.clusterIP = before.clusterIP;
    if (!spec.clusterIPs?.length && spec.clusterIP === before.clusterIP) copyField(spec, before, "clusterIPs");
    // The IP families belong to the addresses, so keep them too.
    if (!spec.ipFamilies?.length) copyField(spec, before, "ipFamilies");
    if (!spec.ipFamilyPolicy) copyField(spec, before, "ipFamilyPolicy");
  }
  if (hasNodePorts(old) && hasNodePorts(next)) keepNodePorts(spec.ports ?? [], before.ports ?? []);
  if (needsHealthCheckPort(old) && needsHealthCheckPort(next) && !spec.healthCheckNodePort) {
    copyField(spec, before, "healthCheckNodePort");
  }
}

function keepNodePorts(next: readonly ServicePort[], old: readonly ServicePort[]): void {
  const keyOf = (port: ServicePort): string => `${port.protocol ?? "TCP"}/${port.port}`;
  const allocated = new Map(old.filter((port) => port.nodePort).map((port) => [keyOf(port), port.nodePort]));
  const taken = new Set(next.map((port) => port.nodePort).filter((port) => port));
  for (const port of next) {
    const nodePort = allocated.get(keyOf(port));
    if (port.nodePort || !nodePort || taken.has(nodePort)) continue;
    port.nodePort = nodePort;
    taken.add(nodePort);
  }
}

/** Removes only values that the client did not change. Validation reports the others. */
function dropForeignFields(next: Draft<Service>, old: Draft<Service>, spec: ServiceSpec, before: ServiceSpec): void {
  const lost = (has: (service: Draft<Service>) => boolean): boolean => has(old) && !has(next);
  const drop = (...fields: readonly (keyof ServiceSpec)[]): void => {
    for (const field of fields) {
      if (semanticallyEqual(spec[field], before[field], field)) delete spec[field];
    }
  };
  if (lost(hasClusterIp)) drop("clusterIP", "clusterIPs", "ipFamilies", "ipFamilyPolicy", "internalTrafficPolicy");
  if (lost(hasNodePorts)) {
    const nodePorts = new Set((before.ports ?? []).map(({ nodePort }) => nodePort));
    for (const port of spec.ports ?? []) {
      if (nodePorts.has(port.nodePort)) delete port.nodePort;
    }
  }
  if (lost(needsHealthCheckPort)) drop("healthCheckNodePort");
  if (lost(isLoadBalancer)) drop("allocateLoadBalancerNodePorts", "loadBalancerClass");
  if (lost(isExternallyAccessible)) drop("externalTrafficPolicy");
  // Otherwise a change back, to another `loadBalancerClass`, would keep addresses that no controller manages.
  if (!isLoadBalancer(next)) next.status = { ...next.status, loadBalancer: {} };
}

function copyField<K extends keyof ServiceSpec>(to: ServiceSpec, from: ServiceSpec, field: K): void {
  if (from[field] !== undefined) to[field] = from[field];
}
