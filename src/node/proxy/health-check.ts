/**
 * The health check port of a Service with policy `Local`, which tells load balancers whether this node has endpoints.
 */
import { serviceIpFamiliesOf } from "#api/index.ts";
import type { Service } from "#api/types/core.v1.ts";
import type { EndpointSlice } from "#api/types/discovery.v1.ts";
import type { PortConflicts } from "./port-conflicts.ts";

export interface HealthCheck {
  readonly port: number;
  readonly namespace: string;
  readonly name: string;
  /** Number of ready endpoints on this node. */
  readonly localEndpoints: number;
}

/** Serves the health checks of load balancers. */
export interface HealthCheckServer {
  readonly takenPorts?: PortConflicts;
  /** `service` is a Service key. `check` is undefined if the Service has no health check port. */
  set(service: string, check: HealthCheck | undefined): void;
  /** All checks fail while Service rules cannot be applied, because the node cannot forward traffic then. */
  setProxyHealthy(isHealthy: boolean): void;
  close(): void;
}

export function healthCheckOf(
  service: Service,
  slices: readonly EndpointSlice[],
  nodeName: string,
): HealthCheck | undefined {
  const {
    metadata: { namespace = "", name = "" },
    spec,
  } = service;
  const port = spec?.healthCheckNodePort ?? 0;
  if (spec?.type !== "LoadBalancer" || spec.externalTrafficPolicy !== "Local" || port === 0) return undefined;
  // Count one IP family only, because a dual-stack pod appears in the slices of both families.
  const [family] = serviceIpFamiliesOf(service);
  const here = slices
    .filter(({ addressType }) => addressType === family)
    .flatMap(({ endpoints = [] }) => endpoints)
    .filter((each) => each.nodeName === nodeName && each.conditions?.ready !== false);
  // A pod with several ports may be in several slices.
  return { port, namespace, name, localEndpoints: new Set(here.map(({ addresses }) => addresses[0])).size };
}

/** Returns the response in kube-proxy's format, which load balancers and their controllers expect. */
export function healthCheckResponse(
  { namespace, name, localEndpoints }: HealthCheck,
  isProxyHealthy: boolean,
): { readonly status: number; readonly headers: Readonly<Record<string, string>>; readonly body: string } {
  return {
    status: localEndpoints > 0 && isProxyHealthy ? 200 : 503,
    headers: {
      "Content-Type": "application/json",
      "X-Content-Type-Options": "nosniff",
      "X-Load-Balancing-Endpoint-Weight": String(localEndpoints),
    },
    body: JSON.stringify({ service: { namespace, name }, localEndpoints, serviceProxyHealthy: isProxyHealthy }),
  };
}
