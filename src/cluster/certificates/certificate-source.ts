/**
 * Requests certificates from a cluster node, even if that node presents a certificate from a CA that this node does not
 * know yet.
 */
import * as v from "valibot";
import { type Infer, readJsonAnswer } from "#lib/base/schema/index.ts";
import {
  clusterPaths,
  type PublicCas,
  publicCasSchema,
  type Renewal,
  type RenewalRequest,
  renewalSchema,
} from "#store/cluster/index.ts";
import { followRotations } from "./rotation-proofs.ts";

export interface CertificateSource {
  /** The response is unauthenticated, so trust only what `followRotations` can verify. */
  authorities(): Promise<PublicCas>;
  /** `trusted` holds the known `ca` certificates in PEM. Their successors are trusted too. */
  renew(request: RenewalRequest, trusted: string): Promise<Renewal>;
}

const answerWithinMs = 10_000;

/** Returns a source that queries the node at `url` over HTTPS. */
export function certificateSource(url: string): CertificateSource {
  const ask = async <S extends v.GenericSchema>(
    schema: S,
    path: string,
    init: BunFetchRequestInit,
  ): Promise<Infer<S>> => {
    const response = await fetch(url + path, {
      ...init,
      proxy: false,
      keepalive: false,
      signal: AbortSignal.timeout(answerWithinMs),
    });
    if (response.ok) return readJsonAnswer(schema, response, url);
    const status = await readJsonAnswer(v.object({ message: v.string() }), response, url).catch(() => undefined);
    throw new Error(status?.message ?? `${url} answered ${response.status}`);
  };
  const authorities = () =>
    ask(publicCasSchema, `${clusterPaths.ca}?format=json`, { tls: { rejectUnauthorized: false } });
  return {
    authorities,
    async renew(request, trusted) {
      const { rotationProofs } = await authorities();
      const tls = { ca: followRotations(trusted, rotationProofs), serverName: "kubernetes" };
      return ask(renewalSchema, clusterPaths.certificates, { method: "POST", body: JSON.stringify(request), tls });
    },
  };
}
