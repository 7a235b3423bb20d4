/** Joins a cluster: sends the token to one of its nodes, and receives certificates and the cluster's settings. */
import * as v from "valibot";
import { withSuccessorCas, type JoinKeyPairs } from "#cluster/certificates/index.ts";
import {
  type Clock,
  clusterFormats,
  errorMessage,
  type IpFamily,
  joinHostPort,
  sleep,
  type World,
} from "#lib/base/index.ts";
import { type Infer, readJsonResponse } from "#lib/base/schema/index.ts";
import { fingerprintOf, splitPem } from "#lib/pki/index.ts";
import {
  clusterApiPaths,
  type JoinResponse,
  type JoinRequest,
  joinProofPayload,
  type MembershipResponse,
  type MembershipRequest,
  membershipResponseSchema,
  parseToken,
  type PublicCas,
  publicCasSchema,
  rejoinProofPayload,
} from "#store/cluster/index.ts";
import { joinResponseFormat } from "./formats.ts";

const answerWithinMs = 30_000;
const triesMax = 4;
const retryMs = 250;

/** Advice for a node that is no longer a member. */
export const rejoinAdvice =
  'to join again with its volumes, stop its agent and run "agent join SERVER --token-file FILE" there, or for a service "agent install --join SERVER --token-file FILE"';

export interface JoinOptions {
  readonly world: Pick<World, "clock">;
  /** Any node of the cluster. */
  readonly peer: { readonly address: string; readonly port: number };
  /** The token as printed by `agent token create`. */
  readonly token: string;
  /** See `joinVersion`. */
  readonly version: string;
  readonly keys: JoinKeyPairs;
  /** Signs a text with each of the node's former keys, if it joins with an existing data directory. */
  readonly proveFormerKeys?: ((text: string) => readonly string[]) | undefined;
  /** Describes this node. Its address depends on the cluster's IP families, which are passed primary first. */
  readonly describeNode: (families: readonly IpFamily[]) => JoinRequest["node"];
}

/** The join failed. The message tells the user what to do. */
class JoinError extends Error {
  override readonly name = "JoinError";
}

/**
 * The server failed or did not respond, so the cluster may have admitted the node. The same machine can retry with the
 * same token.
 */
export class JoinUnconfirmedError extends JoinError {}

/** Rejects with `JoinError`. */
export async function joinCluster(options: JoinOptions): Promise<JoinResponse> {
  const { peer, token: text, version } = options;
  const { clock } = options.world;
  const { keys, prove } = options.keys;
  const token = parseToken(text);
  if (token === undefined) {
    throw new JoinError('the given token is not a join token; create one with "agent token create" on a server');
  }
  const url = `https://${joinHostPort(peer.address, peer.port)}`;
  const known = await fetchAuthorities(clock, url);
  const ca = trustedBy(token.caHash, known);
  if (ca === "") {
    throw new JoinError(`${url} belongs to another cluster than the token; check the address, or ask for a new token`);
  }
  const request = {
    token: { id: token.id, secret: token.secret },
    version,
    clusterFormatMax: clusterFormats.max,
    nowMs: clock.now(),
    node: options.describeNode(known.ipFamilies),
    keys,
  };
  const formerProofs = options.proveFormerKeys?.(rejoinProofPayload(request)) ?? [];
  return ask(clock, url, {
    method: "POST",
    body: JSON.stringify({ ...request, proof: prove(joinProofPayload(request)), formerProofs } satisfies JoinRequest),
    headers: { "content-type": "application/json" },
    tls: { ca, serverName: "kubernetes" },
  });
}

/** Short, because startup waits for these requests and a server without a quorum never responds. */
const questionMsMax = 5_000;

export interface MembershipQuery {
  readonly peer: JoinOptions["peer"];
  /** The CAs that the node knows, in PEM. */
  readonly trusted: string;
  /** If given, the CA that the token identifies is trusted too. */
  readonly token: string | undefined;
  readonly request: MembershipRequest;
}

/**
 * Asks a server whether this node is a member. Rejects unless a trusted server with a quorum responds. `isRelated` is
 * true if the server's CA is one that the node knows, or a successor of one.
 */
export async function queryMembership(
  question: MembershipQuery,
): Promise<MembershipResponse & { readonly isRelated: boolean }> {
  const { peer, trusted, token, request } = question;
  const url = `https://${joinHostPort(peer.address, peer.port)}`;
  const signal = AbortSignal.timeout(questionMsMax);
  const json = async <S extends v.GenericSchema>(schema: S, path: string, init: Init): Promise<Infer<S>> => {
    const response = await fetch(url + path, {
      ...init,
      proxy: false,
      signal,
      keepalive: false,
    } as BunFetchRequestInit);
    if (!response.ok) throw new JoinError(`${url} answered ${response.status}`);
    return readJsonResponse(schema, response, url);
  };
  const known = await json(publicCasSchema, `${clusterApiPaths.ca}?format=json`, {
    tls: { rejectUnauthorized: false },
  });
  const own = withSuccessorCas(trusted, known.rotationProofs);
  const ownIds = splitPem(own).map(fingerprintOf);
  const isRelated = splitPem(known.authorities.ca.trusted).some((pem) => ownIds.includes(fingerprintOf(pem)));
  const ca = isRelated ? own : trustedBy(parseToken(token ?? "")?.caHash ?? "", known);
  if (ca === "") throw new JoinError(`${url} has a CA that neither this node nor the token trusts`);
  const init = { method: "POST", body: JSON.stringify(request), tls: { ca, serverName: "kubernetes" } };
  return { ...(await json(membershipResponseSchema, clusterApiPaths.membership, init)), isRelated };
}

/** TLS cannot be verified yet. The caller compares the certificates with the hash in the token. */
async function fetchAuthorities(clock: Clock, url: string): Promise<PublicCas> {
  const response = await send(clock, url, `${clusterApiPaths.ca}?format=json`, { tls: { rejectUnauthorized: false } });
  const answer = await readJsonResponse(publicCasSchema, response, url).catch(() => undefined);
  if (!response.ok || answer === undefined) {
    throw new JoinError(`${url} is not a node of a kubun cluster (it returned ${response.status}); check the address`);
  }
  return answer;
}

/** Returns the CA with this hash and its successors in PEM, or an empty string if there is none. */
function trustedBy(hash: string, { authorities, rotationProofs }: PublicCas): string {
  const all = [...splitPem(authorities.ca.trusted), ...rotationProofs.map(({ before }) => before)];
  const named = all.find((pem) => fingerprintOf(pem) === hash);
  return named === undefined ? "" : withSuccessorCas(named, rotationProofs);
}

type Init = Omit<BunFetchRequestInit, "tls"> & { readonly tls: Record<string, unknown> };

async function ask(clock: Clock, url: string, init: Init): Promise<JoinResponse> {
  const response = await send(clock, url, clusterApiPaths.join, init).catch((error: Error) => {
    throw new JoinUnconfirmedError(error.message, { cause: error });
  });
  if (!response.ok) {
    const status = await readJsonResponse(v.object({ message: v.string() }), response, url).catch(() => undefined);
    const reason = status?.message ?? `${url} answered ${response.status}`;
    if (response.status < 500) throw new JoinError(`the cluster refuses this node: ${reason}`);
    throw new JoinUnconfirmedError(
      `the cluster did not confirm the join: ${reason}\nCheck "agent status" on a server, and then repeat this command.`,
    );
  }
  try {
    return joinResponseFormat.unpack(new Uint8Array(await response.arrayBuffer()));
  } catch (cause) {
    throw new JoinError(`invalid response from ${url}: ${errorMessage(cause)}; use the same version`, { cause });
  }
}

/** Retries on a connection reset, which a starting server may cause. All requests here are idempotent. */
async function send(clock: Clock, url: string, path: string, init: Init): Promise<Response> {
  for (let tries = 1; ; tries++) {
    try {
      return await fetch(url + path, {
        ...init,
        proxy: false,
        signal: AbortSignal.timeout(answerWithinMs),
      } as BunFetchRequestInit);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ECONNRESET" && tries < triesMax) {
        await sleep(clock, tries * retryMs);
        continue;
      }
      const hint = "is it up, and is the port open?";
      throw new JoinError(`${url} cannot be reached (${errorMessage(error)}); ${hint}`, { cause: error });
    }
  }
}
