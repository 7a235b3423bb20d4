/** Joins a cluster manually, so that tests can send requests that no real agent would. */
import { X509Certificate } from "node:crypto";
import { joinResponseFormat } from "#cluster/membership/index.ts";
import { kubernetesVersion } from "#app/config/version.ts";
import { createKey, proofOfPossession } from "#lib/pki/index.ts";
import {
  clusterApiPaths,
  type JoinRequest,
  joinProofPayload,
  parseToken,
  workerCertificates,
} from "#store/cluster/index.ts";
import type { AttackedCluster } from "./attacked-cluster.ts";

/** A joined node's certificates by path, and their shared key. */
export interface JoinedNodeCredentials {
  readonly clusterId: string;
  readonly files: Readonly<Record<string, string>>;
  readonly key: string;
}

/** Overrides that make the request invalid. Fields in `node` are merged into the valid ones. */
export type JoinRequestOverrides = Partial<Omit<JoinRequest, "node">> & {
  readonly node?: Partial<JoinRequest["node"]>;
};

export function joinRequest(token: string, { node, ...changes }: JoinRequestOverrides = {}) {
  const { key, publicKey } = createKey();
  const request = {
    token: parseToken(token)!,
    version: kubernetesVersion,
    nowMs: Date.now(),
    keys: Object.fromEntries(workerCertificates.map((each) => [each, publicKey])) as JoinRequest["keys"],
    ...changes,
    node: {
      name: "outsider",
      requestedRole: "auto",
      address: "127.0.0.9",
      apiPort: 6443,
      zone: "",
      peerAddress: "127.0.0.9:2380",
      ...node,
    } as JoinRequest["node"],
  };
  const body: JoinRequest = { proof: proofOfPossession.create(key, joinProofPayload(request)), ...request };
  return { body, key };
}

export function sendJoin(cluster: AttackedCluster, body: unknown): Promise<Response> {
  return cluster.fetch(clusterApiPaths.join, { method: "POST", body: JSON.stringify(body) });
}

/** Throws if the cluster rejects the node. */
export async function joinAs(
  cluster: AttackedCluster,
  token: string,
  name: string,
  node: JoinRequestOverrides["node"] = {},
): Promise<JoinedNodeCredentials> {
  const { body, key } = joinRequest(token, { node: { name, ...node } });
  const answer = await sendJoin(cluster, body);
  if (!answer.ok) throw new Error(await answer.text());
  const { files, clusterId } = joinResponseFormat.unpack(new Uint8Array(await answer.arrayBuffer()));
  return { files, clusterId, key };
}

/** Sends a request with one of the certificates, on a new connection. */
export function fetchAs(
  cluster: AttackedCluster,
  { files, key }: JoinedNodeCredentials,
  path: string,
  { method = "GET", body, certificate = "kubelet" }: { method?: string; body?: unknown; certificate?: string } = {},
): Promise<Response> {
  const tls = { cert: files[`pki/${certificate}.crt`]!, key };
  const init = { method, ...(body === undefined ? {} : { body: JSON.stringify(body) }) };
  return cluster.fetch(path, { ...init, tls, keepalive: false, headers: { "content-type": "application/json" } });
}

export const publicKeyIn = (certificate: string): string =>
  new X509Certificate(certificate).publicKey.export({ type: "spki", format: "pem" }) as string;
