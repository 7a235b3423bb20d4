/** Routes requests for kubelets and pods through the `NodeDialer`, because a node may be at another site. */
import type { Node } from "#api/types/core.v1.ts";
import { errorMessage, splitHostPort } from "#lib/base/index.ts";
import type { KubeletConnector, KubeletTarget, NodeDialer } from "../types.ts";
import type { OutboundRequest, Transport } from "./http-transport.ts";
import type { ServiceResolver } from "./target.ts";

interface Clients {
  readonly kubelet: KubeletConnector;
  readonly transport: Transport;
}

export interface NodeDialingOptions {
  /** Without a dialer, all connections are direct. */
  readonly dialer: NodeDialer | undefined;
  readonly backends: ServiceResolver;
  readonly findNode: (name: string) => Node | undefined;
}

export function withNodeDialer(
  { kubelet, transport }: Clients,
  { dialer, backends, findNode }: NodeDialingOptions,
): Clients {
  if (dialer === undefined) return { kubelet, transport };
  const withKubelet = async <T>(target: KubeletTarget, send: (to: KubeletTarget) => Promise<T>): Promise<T> => {
    const node = findNode(target.nodeName);
    if (node === undefined) return send(target);
    const endpoint = await dialer.toKubelet(node);
    return send({ ...target, ...endpoint }).catch((cause: unknown) => {
      // A bare Unix socket error would not be helpful.
      if (endpoint.socketPath === undefined) throw cause;
      throw new Error(`the connection through its reverse tunnel has failed (${errorMessage(cause)}); is it online?`, {
        cause,
      });
    });
  };
  const toPort = async (request: OutboundRequest): Promise<OutboundRequest> => {
    const { host, port } = splitHostPort(request.address);
    const nodeName = nodeNameOf(request, host, backends);
    const node = nodeName === undefined ? undefined : findNode(nodeName);
    if (node === undefined) return request;
    const { socketPath } = await dialer.toPort(node, { address: host, port: Number(port) });
    return { ...request, socketPath };
  };
  return {
    kubelet: {
      request: (target, path, init) => withKubelet(target, (to) => kubelet.request(to, path, init)),
      upgrade: (target, path, headers) => withKubelet(target, (to) => kubelet.upgrade(to, path, headers)),
    },
    transport: {
      send: async (request) => transport.send(await toPort(request)),
      upgrade: async (request) => transport.upgrade(await toPort(request)),
    },
  };
}

function nodeNameOf({ target: { nodeName, service } }: OutboundRequest, host: string, backends: ServiceResolver) {
  if (service === undefined) return nodeName;
  return backends
    .endpointSlices(service.namespace, service.name)
    .flatMap(({ endpoints = [] }) => endpoints)
    .find(({ addresses, conditions }) => addresses[0] === host && conditions?.ready !== false)?.nodeName;
}
