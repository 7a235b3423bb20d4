/** At the health check port of a Service with policy `Local`, load balancers learn whether this node has endpoints. */
import { familiesOf } from "#api/index.ts";
import type { Service } from "#api/types/core.v1.ts";
import type { EndpointSlice } from "#api/types/discovery.v1.ts";
import type { TakenPorts } from "./taken-ports.ts";

export interface HealthCheck {
  readonly port: number;
  readonly namespace: string;
  readonly name: string;
  /** `localEndpoints` counts the ready endpoints on this node. */
  readonly localEndpoints: number;
}

/** Answers load balancers. */
export interface HealthCheckServer {
  readonly takenPorts?: TakenPorts;
  /** `service` is the key of a Service. `check` is undefined if the Service has no such port. */
  set(service: string, check: HealthCheck | undefined): void;
  /** While the rules of Services cannot be applied, this node is of no use for load balancers. */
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
  // A pod with two IP families is in slices of both.
  const [family] = familiesOf(service);
  const here = slices
    .filter(({ addressType }) => addressType === family)
    .flatMap(({ endpoints = [] }) => endpoints)
    .filter((each) => each.nodeName === nodeName && each.conditions?.ready !== false);
  // A pod with several ports may be in several slices.
  return { port, namespace, name, localEndpoints: new Set(here.map(({ addresses }) => addresses[0])).size };
}

/** Returns the answer in the form of kube-proxy, which load balancers and their controllers know. */
export function answerTo(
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
