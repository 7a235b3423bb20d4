/**
 * Lets servers without a quorum learn each other's `ReplicaState`. A server whose replica has failed answers on the peer
 * port, which Raft has left free. An intact server cannot answer, so it sends its state with each question, and the
 * failed servers pass that on. Both ends prove that they are servers with their peer certificates.
 */
import * as v from "valibot";
import { joinHostPort, splitHostPort } from "#lib/base/index.ts";
import { readJsonResponse, tryDecodeJson } from "#lib/base/schema/index.ts";
import { openPkiDirectory } from "#lib/pki/index.ts";
import { nodePrefix } from "#store/cluster/index.ts";
import { peerServerName } from "#store/member/index.ts";
import type { KeyValue } from "#store/mvcc/index.ts";
import type { NodeFileCluster } from "../config/data-directory/node-file.ts";
import type { DataPaths } from "../config/data-directory/paths.ts";
import { compareReplicas, type ReplicaComparison, type ReplicaState } from "./replica-comparison.ts";

export interface OwnReplica {
  readonly paths: DataPaths;
  readonly cluster: Pick<NodeFileCluster, "clusterId" | "servers">;
  readonly state: ReplicaState;
}

const messageSchema = v.object({
  clusterId: v.string(),
  /** A question has only the sender's state. */
  replicas: v.array(v.object({ name: v.string(), isDamaged: v.boolean(), revision: v.number() })),
});
const peerRecordSchema = v.object({ name: v.string(), peerAddress: v.string() });

const answerMsMax = 2_000;
const messageBytesMax = 4_096;

/** Returns the peer address of each server, by name. */
export function peerAddressesIn(kvs: readonly KeyValue[]): ReadonlyMap<string, string> {
  const records = kvs.flatMap(
    ({ key, value }) => (key.startsWith(nodePrefix) && tryDecodeJson(peerRecordSchema, value)) || [],
  );
  return new Map(records.flatMap(({ name, peerAddress }) => (peerAddress === "" ? [] : [[name, peerAddress]])));
}

/** Never rejects. Also asks this server, whose agent may have heard from the intact ones. */
export async function askForReplicas(
  { paths, cluster: { clusterId, servers }, state }: OwnReplica,
  { recorded, defaultPort }: { readonly recorded: ReadonlyMap<string, string>; readonly defaultPort: number },
): Promise<ReplicaComparison> {
  async function ask(address: string): Promise<readonly ReplicaState[]> {
    const response = await fetch(`https://${address}/replicas`, {
      method: "POST",
      body: JSON.stringify({ clusterId, replicas: [state] }),
      tls: { ...readPeerTls(paths), serverName: peerServerName },
      proxy: false,
      keepalive: false,
      signal: AbortSignal.timeout(answerMsMax),
    } as BunFetchRequestInit);
    return (await readJsonResponse(messageSchema, response, address)).replicas;
  }
  // The log may have an old address, and `node.json` may have one that is translated for the API only.
  const addresses = servers.flatMap(({ name, address }) => {
    const known = recorded.get(name);
    return known
      ? [known, joinHostPort(address, Number(splitHostPort(known).port))]
      : joinHostPort(address, defaultPort);
  });
  const answers = await Promise.all(Array.from(new Set(addresses), (address) => ask(address).catch(() => [])));
  const others = answers.flat().filter(({ name }) => name !== state.name);
  return compareReplicas([...new Set([state.name, ...servers.map(({ name }) => name)])], [state, ...others]);
}

/** Answers `askForReplicas` until the result is disposed. Throws if the port is in use. */
export function serveReplicas(
  { paths, cluster: { clusterId, servers }, state }: OwnReplica,
  listen: { readonly hostname: string; readonly port: number },
): AsyncDisposable & { readonly port: number } {
  const names = [state.name, ...servers.map(({ name }) => name)];
  let known: readonly ReplicaState[] = [state];
  const server = Bun.serve({
    ...listen,
    tls: { ...readPeerTls(paths), requestCert: true, rejectUnauthorized: true },
    maxRequestBodySize: messageBytesMax,
    async fetch(request) {
      const question = tryDecodeJson(messageSchema, await request.text());
      if (question?.clusterId !== clusterId) return new Response(null, { status: 400 });
      known = compareReplicas(names, [...known, ...question.replicas]).replicas;
      return Response.json({ clusterId, replicas: known });
    },
  });
  return { port: server.port!, [Symbol.asyncDispose]: () => server.stop(true) };
}

function readPeerTls({ pki }: DataPaths) {
  const directory = openPkiDirectory(pki);
  return { ca: directory.read("peer-ca.crt"), cert: directory.read("peer.crt"), key: directory.read("peer.key") };
}
