/**
 * Endpoints for a Service that exposes the metrics of a node component (docs/internals/diagnostics.md#metrics-ports).
 */
import type { Informer } from "#api/client/index.ts";
import { keyOf, serverLabel } from "#api/index.ts";
import { metricsAddressOf, metricsPortsAnnotation, scrapeTargetOf } from "#api/kubun/index.ts";
import type { EndpointPort, Node, ObjectReference, Service } from "#api/types/core.v1.ts";
import { equalJson } from "#lib/base/index.ts";
import { type Watch, watchChanges } from "../controller.ts";

/**
 * An endpoint for a node's metrics port. The endpoint is always ready, even if its node is not, so that monitoring
 * keeps scraping it and notices that the component is down.
 */
export interface MetricsEndpoint {
  readonly ip: string;
  readonly nodeName: string;
  readonly targetRef: ObjectReference;
  readonly port: EndpointPort;
}

export function metricsEndpointsOf(service: Service, nodes: Pick<Informer<Node>, "list">): readonly MetricsEndpoint[] {
  const request = scrapeTargetOf(service);
  if (request === undefined) return [];
  const { name } = request.servicePort;
  return [...nodes.list()].flatMap((node) => {
    const found = metricsAddressOf(node, request.component);
    if (found === undefined) return [];
    const nodeName = node.metadata.name;
    const targetRef = { kind: "Node", name: nodeName, uid: node.metadata.uid };
    return {
      ip: found.address,
      nodeName,
      targetRef,
      port: { ...(name && { name }), protocol: "TCP", port: found.port },
    };
  });
}

/** Enqueues metrics Services when a node's metrics ports change. */
export function watchMetricsPorts(nodes: Informer<Node>, services: Informer<Service>): Watch {
  const inputOf = ({ metadata, spec }: Node) => {
    const ports = metadata.annotations?.[metricsPortsAnnotation];
    return ports && [ports, metadata.uid, metadata.labels?.[serverLabel], spec?.podCIDRs];
  };
  return watchChanges(nodes, (change, enqueue) => {
    const before = change.type === "updated" ? inputOf(change.old) : undefined;
    if (equalJson(before, inputOf(change.object))) return;
    for (const service of services.list()) if (scrapeTargetOf(service)) enqueue(keyOf(service));
  });
}
