/** Joins a cluster: sends the token to one of its nodes, and receives certificates and the settings of the cluster. */
import { joinHostPort } from "#lib/base/index.ts";
import { fingerprintOf, splitPem } from "#lib/pki/index.ts";
import {
  clusterPaths,
  type JoinAnswer,
  type JoinRequest,
  joinText,
  parseToken,
  type PublicAuthorities,
  type WorkerKeys,
} from "#store/cluster/index.ts";
import { followSuccessions } from "../certificates/successions.ts";
import { joinAnswerFormat } from "./cluster-call.ts";
import { nodeAddress } from "../config/addresses.ts";
import type { JoinConfig, NodeConfig } from "../config/node-config.ts";
import { ConfigError } from "../config/config-error.ts";
import { kubernetesVersion } from "../version.ts";

const answerWithinMs = 30_000;
const triesMax = 4;
const retryMs = 250;

export interface JoiningKeys {
  readonly keys: WorkerKeys;
  /** Signs a text with the key of the kubelet. */
  readonly prove: (text: string) => string;
}

/** Rejects with ConfigError. */
export async function joinCluster(
  config: NodeConfig,
  { peer, token: text }: JoinConfig,
  { keys, prove }: JoiningKeys,
): Promise<JoinAnswer> {
  const token = parseToken(text);
  if (token === undefined) {
    throw new ConfigError('--token is not a join token; print one with "agent token create" on a node of the cluster');
  }
  const url = `https://${joinHostPort(peer.address, peer.port)}`;
  const known = await fetchAuthorities(url);
  const ca = trustedBy(token.caHash, known);
  if (ca === "") {
    throw new ConfigError(
      `${url} belongs to another cluster than the token; check the address, or ask for a new token`,
    );
  }
  const zone = config.labels["topology.kubernetes.io/zone"] ?? "";
  const address = nodeAddress(config, known.ipFamilies ?? ["IPv4"]);
  const request = {
    token: { id: token.id, secret: token.secret },
    version: kubernetesVersion,
    nowMs: Date.now(),
    node: {
      name: config.nodeName,
      wants: config.role,
      address,
      apiPort: config.apiPort,
      zone,
      peerAddress: joinHostPort(address, config.peerPort),
    },
    keys,
  };
  return ask(url, {
    method: "POST",
    body: JSON.stringify({ ...request, proof: prove(joinText(request)) } satisfies JoinRequest),
    headers: { "content-type": "application/json" },
    tls: { ca, serverName: "kubernetes" },
  });
}

/** TLS cannot be verified yet. The caller compares the certificates with the hash in the token. */
async function fetchAuthorities(url: string): Promise<PublicAuthorities> {
  const response = await send(url, `${clusterPaths.ca}?format=json`, { tls: { rejectUnauthorized: false } });
  const answer = (await response.json().catch(() => undefined)) as PublicAuthorities | undefined;
  if (!response.ok || answer?.authorities?.ca === undefined || !Array.isArray(answer.successions)) {
    throw new ConfigError(`${url} is no node of a kubun cluster (it answered ${response.status}); check the address`);
  }
  return answer;
}

/** The authority with this hash, and its successors; empty when there is none. */
function trustedBy(hash: string, { authorities, successions }: PublicAuthorities): string {
  const all = [...splitPem(authorities.ca!.trusted), ...successions.map(({ before }) => before)];
  const named = all.find((pem) => fingerprintOf(pem) === hash);
  return named === undefined ? "" : followSuccessions(named, successions);
}

type Init = Omit<BunFetchRequestInit, "tls"> & { readonly tls: Record<string, unknown> };

/** The cluster may have admitted the node. The same machine can ask again with the same token. */
export class UnansweredJoin extends ConfigError {}

async function ask(url: string, init: Init): Promise<JoinAnswer> {
  const response = await send(url, clusterPaths.join, init).catch((error: Error) => {
    throw new UnansweredJoin(error.message, { cause: error });
  });
  if (!response.ok) {
    const status = (await response.json().catch(() => ({}))) as { readonly message?: string };
    throw new ConfigError(`the cluster refuses this node: ${status.message ?? `${url} answered ${response.status}`}`);
  }
  try {
    return joinAnswerFormat.unpack(new Uint8Array(await response.arrayBuffer()));
  } catch (cause) {
    throw new ConfigError(`${url} cannot be understood: ${(cause as Error).message}; use the same version`, { cause });
  }
}

/** A server that is starting may drop a connection. Every request here can be repeated. */
async function send(url: string, path: string, init: Init): Promise<Response> {
  for (let tries = 1; ; tries++) {
    try {
      return await fetch(url + path, { ...init, signal: AbortSignal.timeout(answerWithinMs) } as BunFetchRequestInit);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ECONNRESET" && tries < triesMax) {
        await Bun.sleep(tries * retryMs);
        continue;
      }
      const hint = "is it up, and is the port open?";
      throw new ConfigError(`${url} cannot be reached (${(error as Error).message}); ${hint}`, { cause: error });
    }
  }
}
