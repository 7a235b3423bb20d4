/** Asks a node of the cluster for certificates, also when its own are of an authority that this node does not know. */
import { clusterPaths, type PublicAuthorities, type Renewal, type RenewalRequest } from "#store/cluster/index.ts";
import { followRotations } from "./rotation-proofs.ts";

export interface CertificateSource {
  /** The answer is not authenticated, so a caller trusts only what `followRotations` finds in it. */
  authorities(): Promise<PublicAuthorities>;
  /** `trusted` has certificates of `ca`, in PEM. Their successors are trusted, too. */
  renew(request: RenewalRequest, trusted: string): Promise<Renewal>;
}

const answerWithinMs = 10_000;

/** Asks the node at `url` over HTTPS. */
export function certificateSource(url: string): CertificateSource {
  const ask = async <T>(path: string, init: BunFetchRequestInit): Promise<T> => {
    const response = await fetch(url + path, {
      ...init,
      proxy: false,
      keepalive: false,
      signal: AbortSignal.timeout(answerWithinMs),
    });
    const body = (await response.json().catch(() => ({}))) as T & { readonly message?: string };
    if (!response.ok) throw new Error(body.message ?? `${url} answered ${response.status}`);
    return body;
  };
  const authorities = () =>
    ask<PublicAuthorities>(`${clusterPaths.ca}?format=json`, { tls: { rejectUnauthorized: false } });
  return {
    authorities,
    async renew(request, trusted) {
      const { successions } = await authorities();
      const tls = { ca: followRotations(trusted, successions), serverName: "kubernetes" };
      return ask<Renewal>(clusterPaths.certificates, { method: "POST", body: JSON.stringify(request), tls });
    },
  };
}
