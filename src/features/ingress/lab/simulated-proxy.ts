/** Runs a node's HTTP proxy on Request and Response objects instead of sockets. Bodies are not streamed. */
import { type Client, type InformerSet, resourceReferences } from "#api/client/index.ts";
import {
  type BootContext,
  NetworkError,
  type NodeListener,
  type PortHandler,
  simulatedNetworkSettings,
} from "#lab/library/machine/index.ts";
import { cidrsOf, concatBytes } from "#lib/base/index.ts";
import {
  type BodyEvents,
  type BodyWriter,
  ConnectionError,
  type Header,
  type OnRequest,
  type ResponseHead,
} from "#lib/http/index.ts";
import { GatewayInformers, hostClaims } from "../api/index.ts";
import { type IngressOptions, IngressProxy, createReferencedDataWatcher } from "../proxy/index.ts";

export const simulatedHttpProxy: NodeListener = {
  ports: simulatedNetworkSettings.ingress.ports,
  start: startHttpProxy,
};

/** Reserved for documentation (RFC 5737). */
const visitorAddress = "203.0.113.1";

async function startHttpProxy(boot: BootContext, client: Client, informers: InformerSet): Promise<PortHandler> {
  const { world, machine } = boot;
  const gateways = new GatewayInformers(informers);
  const proxy = new IngressProxy({
    world,
    nodeName: machine.name,
    upstream: upstreamOf(boot),
    gateways,
    classes: informers.informer(resourceReferences.ingressClasses),
    ingresses: informers.informer(resourceReferences.ingresses),
    claims: informers.informer(hostClaims),
    services: informers.informer(resourceReferences.services),
    endpointSlices: informers.informer(resourceReferences.endpointSlices),
    watch: createReferencedDataWatcher(world, client),
    clusterDomain: simulatedNetworkSettings.clusterDomain,
    egress: {
      lookup: lacks("hosts outside the cluster"),
      clusterRanges: cidrsOf(`${simulatedNetworkSettings.podCidr},${simulatedNetworkSettings.serviceCidr}`),
      webPorts: simulatedNetworkSettings.ingress.ports,
      localAddresses: () => [],
      nodes: () => [],
      hasNetworkPolicies: () => false,
    },
    ...simulatedNetworkSettings.ingress,
    // The only client is the program that runs the simulated cluster.
    isLocalhostClient: () => true,
    onPorts: () => undefined,
    defaultCertificate: {},
    loadTlsContext: () => ({}),
    hashes: { digestOf: lacks("passwords"), matchesHash: lacks("passwords") },
    createGzipEncoder: lacks("compression"),
  });
  await gateways.synced();
  await proxy.start();
  return (request, port) =>
    exchange(request, proxy.onRequest({ address: visitorAddress, port, isSecure: port === 443 }));
}

const lacks = (what: string) => (): never => {
  throw new Error(`the HTTP proxy in a simulated cluster does not support ${what}`);
};

async function exchange(request: Request, onRequest: OnRequest): Promise<Response> {
  const { host, pathname, search } = new URL(request.url);
  const body = new Uint8Array(await request.arrayBuffer());
  const { promise, resolve, reject } = Promise.withResolvers<Response>();
  let head: ResponseHead;
  const finish = (bytes: Uint8Array | null) =>
    resolve(new Response(bytes, { status: head.status, headers: pairsOf(head.headers) }));
  const events = onRequest(
    {
      method: request.method,
      authority: request.headers.get("host") ?? host,
      target: pathname + search,
      headers: [...request.headers].filter(([name]) => name !== "host" && name !== "accept-encoding"),
      hasBody: body.length > 0,
    },
    {
      ...collector(finish, () => reject(new NetworkError("connection reset by peer"))),
      inform: () => undefined,
      respond(sent) {
        head = sent;
        if (!head.hasBody) finish(null);
      },
    },
  );
  deliver(body, events);
  return promise;
}

const upstreamOf = ({ machine, network }: BootContext): IngressOptions["upstream"] => ({
  closeIfUnreachable: async () => undefined,
  request({ address, port }, { method, authority, target, headers, hasBody }, events) {
    const sent = Promise.withResolvers<Uint8Array | null>();
    let isAborted = false;
    let isConnected = false;
    if (!hasBody) sent.resolve(null);
    const answer = async (body: Uint8Array | null): Promise<void> => {
      const send = network.connect(machine, address, port);
      isConnected = true;
      const response = await send(
        new Request(`http://${authority}${target}`, { method, headers: pairsOf(headers), body }),
      );
      const bytes = new Uint8Array(await response.arrayBuffer());
      if (!isAborted)
        events.onResponse({ status: response.status, headers: [...response.headers], hasBody: bytes.length > 0 });
      if (!isAborted) deliver(bytes, events);
    };
    sent.promise.then(answer).catch((error: Error) => {
      if (!isAborted) events.onAborted(isConnected ? error : new ConnectionError(error, "connectFailure"));
    });
    return collector(sent.resolve, () => (isAborted = true));
  },
});

const pairsOf = (headers: readonly Header[]): [string, string][] => headers.map(([name, value]) => [name, value]);

function collector(onEnd: (body: Uint8Array) => void, abort: () => void): BodyWriter {
  const chunks: Uint8Array[] = [];
  return {
    write: (bytes) => void chunks.push(bytes.slice()),
    end: () => onEnd(concatBytes(chunks)),
    abort,
    consume: () => undefined,
    isFull: false,
  };
}

function deliver(body: Uint8Array, events: BodyEvents): void {
  if (body.length === 0) return;
  events.onData(body);
  events.onEnd([]);
}
