/** Creates Services and EndpointSlices with one line each. */
import { ipFamilyOf } from "#lib/base/index.ts";
import type { Service, ServicePort, ServiceSpec } from "#api/types/core.v1.ts";
import type { EndpointConditions, EndpointHints, EndpointSlice } from "#api/types/discovery.v1.ts";

export const testNode = "node-1";

export function service(
  name: string,
  clusterIP: string,
  ports: readonly Partial<ServicePort>[],
  spec: Partial<ServiceSpec> = {},
): Service {
  return {
    apiVersion: "v1",
    kind: "Service",
    metadata: { name, namespace: "default", uid: `uid-${name}` },
    spec: {
      type: "ClusterIP",
      clusterIP,
      clusterIPs: [clusterIP],
      ports: ports.map((port) => ({ protocol: "TCP", port: 80, ...port })),
      ...spec,
    },
  };
}

export interface TestEndpoint {
  readonly address: string;
  readonly conditions?: EndpointConditions;
  /** Default: the test node. */
  readonly nodeName?: string;
  readonly hostname?: string;
  readonly hints?: EndpointHints;
}

export function slice(
  serviceName: string,
  endpoints: readonly (string | TestEndpoint)[],
  ports: readonly { readonly name?: string; readonly protocol?: "TCP" | "UDP" | "SCTP"; readonly port: number }[],
  options: { readonly suffix?: string; readonly addressType?: string } = {},
): EndpointSlice {
  const [first = ""] = endpoints;
  return {
    apiVersion: "discovery.k8s.io/v1",
    kind: "EndpointSlice",
    metadata: {
      name: `${serviceName}-${options.suffix ?? "1"}`,
      namespace: "default",
      uid: `uid-${serviceName}-${options.suffix ?? "1"}`,
      labels: { "kubernetes.io/service-name": serviceName },
    },
    addressType: options.addressType ?? ipFamilyOf(typeof first === "string" ? first : first.address),
    endpoints: endpoints.map((endpoint) => {
      const { address, conditions, nodeName, hostname, hints } =
        typeof endpoint === "string" ? ({ address: endpoint } as TestEndpoint) : endpoint;
      return {
        addresses: [address],
        conditions: conditions ?? { ready: true, serving: true, terminating: false },
        nodeName: nodeName ?? testNode,
        ...(hostname === undefined ? {} : { hostname }),
        ...(hints === undefined ? {} : { hints }),
      };
    }),
    ports: ports.map((port) => ({ name: port.name ?? "", protocol: port.protocol ?? "TCP", port: port.port })),
  };
}

export const ready: EndpointConditions = { ready: true, serving: true, terminating: false };
export const notReady: EndpointConditions = { ready: false, serving: false, terminating: false };
export const terminating: EndpointConditions = { ready: false, serving: true, terminating: true };
