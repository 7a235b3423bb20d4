/**
 * Requests certificates from a cluster node, even if that node presents a certificate from a CA that this node does not
 * know yet.
 */
import * as v from "valibot";
import { type Infer, readJsonResponse } from "#lib/base/schema/index.ts";
import {
  clusterApiPaths,
  type PublicCas,
  publicCasSchema,
  type RenewalResponse,
  type RenewalRequest,
  renewalResponseSchema,
} from "#store/cluster/index.ts";
import { withSuccessorCas } from "./rotation-proofs.ts";

export interface CertificateSource {
  /** The response is unauthenticated, so trust only what `withSuccessorCas` can verify. */
  authorities(): Promise<PublicCas>;
  /** `trusted` holds the known `ca` certificates in PEM. Their successors are trusted too. */
  renew(request: RenewalRequest, trusted: string): Promise<RenewalResponse>;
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
    if (response.ok) return readJsonResponse(schema, response, url);
    const status = await readJsonResponse(v.object({ message: v.string() }), response, url).catch(() => undefined);
    throw new Error(status?.message ?? `${url} answered ${response.status}`);
  };
  const authorities = () =>
    ask(publicCasSchema, `${clusterApiPaths.ca}?format=json`, { tls: { rejectUnauthorized: false } });
  return {
    authorities,
    async renew(request, trusted) {
      const { rotationProofs } = await authorities();
      const tls = { ca: withSuccessorCas(trusted, rotationProofs), serverName: "kubernetes" };
      return ask(renewalResponseSchema, clusterApiPaths.certificates, {
        method: "POST",
        body: JSON.stringify(request),
        tls,
      });
    },
  };
}
