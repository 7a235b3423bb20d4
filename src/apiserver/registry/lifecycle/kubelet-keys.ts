/**
 * The public keys of kubelets that got their certificates through CSRs. Such a certificate is valid only while its key
 * is among its node's keys (`authn/client-certificates.ts`). The keys are written with the certificate and deleted with
 * the Node.
 */
import { readRequestedCertificate } from "#api/index.ts";
import type { CertificateSigningRequest } from "#api/types/certificates.v1.ts";
import type { Storage } from "#store/mvcc/index.ts";
import { kubeletKeysStoreKey } from "../keys.ts";
import { inheritTaints } from "./retained-taints.ts";
import type { AllocationChanges, LifecycleRules } from "./rules.ts";

/** A kubelet that renews its certificate keeps using the previous one for a while. */
const keysMax = 4;

export function kubeletKeyLifecycles(storage: Storage): readonly LifecycleRules[] {
  return [
    {
      group: "certificates.k8s.io",
      plural: "certificatesigningrequests",
      claim: (next, old) => claimKey(storage, next as CertificateSigningRequest, old as CertificateSigningRequest),
    },
    {
      group: "",
      plural: "nodes",
      claim: (next, old) => inheritTaints(storage, next, old),
      claimsOf: ({ metadata }) => [kubeletKeysStoreKey(metadata.name ?? "")],
    },
  ];
}

async function claimKey(
  storage: Storage,
  next: CertificateSigningRequest,
  old: CertificateSigningRequest | undefined,
): Promise<AllocationChanges> {
  const nothing: AllocationChanges = { take: [], release: [], object: next };
  if (!next.status?.certificate || old?.status?.certificate || !next.spec.usages?.includes("client auth"))
    return nothing;
  const requested = readRequestedCertificate(next.spec.request);
  const node = requested?.organizations.includes("system:nodes") && nodeNameOfUser(requested.commonName);
  if (!requested || !node) return nothing;
  const key = kubeletKeysStoreKey(node);
  const { kvs } = await storage.range({ key });
  // Previous keys are kept only if the node itself is the requester, which means a renewal. A request from anyone else
  // means that a new machine is taking over the node name.
  const isRenewal = next.spec.username === requested.commonName;
  // A renewing node that has no stored keys gets none now. Either the node was removed while its request was pending,
  // or it joined with a token, in which case its key is in its node record instead.
  if (isRenewal && kvs[0] === undefined) return nothing;
  const before = isRenewal ? decode(kvs[0]!.value) : [];
  const keys = [...before.filter((each) => each !== requested.publicKey), requested.publicKey].slice(-keysMax);
  const value = new TextEncoder().encode(JSON.stringify(keys));
  return { ...nothing, take: [{ key, value, ...(kvs[0] ? { replaces: kvs[0].modRevision } : {}) }] };
}

export const nodeNameOfUser = (username: string): string | undefined => /^system:node:(.+)$/.exec(username)?.[1];

const decode = (value: Uint8Array): readonly string[] =>
  JSON.parse(new TextDecoder().decode(value)) as readonly string[];

/** Returns the keys as base64-encoded DER SPKI. */
export async function readKubeletKeys(
  storage: Storage,
  node: string,
  serializable: boolean,
): Promise<readonly string[]> {
  const { kvs } = await storage.range({ key: kubeletKeysStoreKey(node), serializable });
  return kvs[0] ? decode(kvs[0].value) : [];
}
