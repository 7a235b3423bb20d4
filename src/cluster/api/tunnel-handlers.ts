/** Handlers for reverse tunnel connections. `cluster/reverse-tunnel/protocol.ts` shows the exchange. */
import { badRequest, serviceUnavailable, tooManyRequests } from "#api/index.ts";
import { findNode } from "#cluster/membership/index.ts";
import {
  DialError,
  raceByPreference,
  isAcknowledged,
  isEndpoint,
  type ReachabilityRequest,
  type ReachabilityResponse,
  respondsWithNonce,
  tunnelProtocol,
} from "#cluster/reverse-tunnel/index.ts";
import {
  type ByteStream,
  errorMessage,
  joinHostPort,
  joinStreams,
  splitHostPort,
  streamPair,
} from "#lib/base/index.ts";
import { type NodeRecord, readNodeRecord, replaceNodeRecord } from "#store/cluster/index.ts";
import { callingNode, type ClusterApiRequest, conflict, findNodeRecord, notFound } from "./cluster-api-request.ts";

/** Keeps one node from using up the connections of another node's tunnel. */
const relaysOfNodeMax = 64;
const errorLengthMax = 200;

export async function openTunnel(call: ClusterApiRequest): Promise<Response> {
  const { request, storage, nodeName: server, nodes } = call;
  const nodeName = callerOf(call);
  // The node dialed an address that may now belong to a different server than it intended. Reject the request, or it
  // would replace the node's existing tunnel to this server.
  if (request.url.searchParams.get("server") !== server) throw conflict(`this is the server ${server}`);
  const record =
    (await readNodeRecord(storage, nodeName, { serializable: true })) ?? (await findNodeRecord(call, nodeName));
  const own = await readNodeRecord(storage, server, { serializable: true });
  const peerPort = record.peerAddress && own?.peerAddress ? Number(splitHostPort(own.peerAddress).port) : undefined;
  const stream = upgrade(call);
  const { address: observedAddress, fd } = request.connection!;
  const hello = { type: "hello", server, observedAddress, peerPort } as const;
  void nodes.tunnels.serve({
    nodeName,
    stream,
    hello,
    isAcknowledged: () => isAcknowledged(fd()),
    measure: (each) => measure(call, nodeName, each),
  });
  return new Response();
}

export async function acceptTunnelStream(call: ClusterApiRequest, id: string): Promise<Response> {
  const query = call.request.url.searchParams;
  const answer = call.nodes.tunnels.takeDial(callerOf(call), id);
  if (answer === undefined) throw notFound("the server is not waiting for this stream");
  const error = query.get("error")?.slice(0, errorLengthMax);
  const code = query.get("code") === "ECONNREFUSED" ? "ECONNREFUSED" : "EHOSTUNREACH";
  answer(error === undefined ? upgrade(call) : new DialError(`the node says ${JSON.stringify(error)}`, code));
  return new Response(null, { status: 204 });
}

/**
 * Relays a connection to another node. A worker may request only a connection to a kubelet, and that kubelet
 * authenticates the worker itself.
 */
export async function relayToNode(call: ClusterApiRequest, name: string): Promise<Response> {
  const { request, client, nodes, relays } = call;
  const query = request.url.searchParams;
  const isOfServer = isServer(call);
  const target = query.has("port")
    ? { address: query.get("address") ?? "", port: Number(query.get("port")) }
    : undefined;
  if (target && !(isOfServer && isEndpoint(target))) throw badRequest("only servers may name an address and a port");
  const caller = isOfServer ? "" : callerOf(call);
  checkUpgrade(call);
  if (!relays.take(caller, isOfServer ? Infinity : relaysOfNodeMax)) {
    throw tooManyRequests(`a node may have ${relaysOfNodeMax} connections through a server`, 1);
  }
  try {
    const node = await findNode(client, name);
    if (node === undefined) throw new DialError("there is no such node");
    const stream = await nodes.dialer.relay(node, { target, isOfServer });
    void joinStreams(upgrade(call), stream).then(() => relays.giveBack(caller));
    return new Response();
  } catch (error) {
    relays.giveBack(caller);
    throw serviceUnavailable(errorMessage(error));
  }
}

/** Servers call each other with the administrator's certificate. */
const isServer = ({ request }: ClusterApiRequest): boolean => request.user.groups.includes("system:masters");

function callerOf(call: ClusterApiRequest): string {
  const name = isServer(call) ? call.request.url.searchParams.get("node") : callingNode(call);
  if (!name) throw badRequest("only nodes have tunnels");
  return name;
}

function checkUpgrade({ request }: ClusterApiRequest): void {
  if (request.upgrade?.protocol !== tunnelProtocol)
    throw badRequest(`the request must ask for an upgrade to ${tunnelProtocol}`);
}

function upgrade(call: ClusterApiRequest): ByteStream {
  checkUpgrade(call);
  const [own, ofListener] = streamPair();
  call.request.upgrade!.accept(ofListener);
  return own;
}

/** Rejects for a node that was removed, which closes its tunnel. */
async function measure(
  call: ClusterApiRequest,
  nodeName: string,
  request: ReachabilityRequest,
): Promise<ReachabilityResponse> {
  const { kubelet, externalAddresses } = request;
  const record = await readNodeRecord(call.storage, nodeName, { serializable: true });
  if (record === undefined) throw notFound(`${nodeName} is not a member`);
  const [reachableAddress, reachesPeerPort] = await Promise.all([
    call.nodes.direct.measure({ nodeName, addresses: [kubelet.address, ...externalAddresses], port: kubelet.port }),
    // Between two servers, each tests its own direction.
    record.role === "server" || reachesCandidate(call, record, request),
  ]);
  return { type: "measured", reachableAddress, reachesPeerPort };
}

/**
 * Checks whether this server can reach a worker that may become a server. Raft dials the addresses in the node's
 * record, so a successful probe counts only once the probed address is in that record.
 */
async function reachesCandidate(
  { world, storage }: ClusterApiRequest,
  record: NodeRecord,
  { peer, externalAddresses }: ReachabilityRequest,
): Promise<boolean> {
  if (peer === undefined || record.peerAddress === "") return false;
  const { address, port, nonce } = peer;
  const addresses = [address, ...externalAddresses.slice(0, 1)];
  if (!(await raceByPreference(world.clock, addresses, (each) => respondsWithNonce({ address: each, port }, nonce))))
    return false;
  const next: NodeRecord = {
    ...record,
    address,
    peerAddress: joinHostPort(address, port),
    externalAddresses: externalAddresses.length > 0 ? externalAddresses : undefined,
  };
  return replaceNodeRecord(storage, { record, next }).catch((error: unknown) => {
    world.log.debug("failed to record a worker's new addresses", { node: record.name, error });
    return false;
  });
}
