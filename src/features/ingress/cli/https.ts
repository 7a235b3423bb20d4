/** Helpers for sending an HTTPS request to a node's HTTP proxy, as a client would. */
import { request } from "node:https";
import { type Client, undefinedIfNotFound, resourceReferences } from "#api/client/index.ts";

/** Returns the ingress CA certificate in PEM, or undefined if the cluster has never had an Ingress. */
export async function readIngressCa(client: Client): Promise<string | undefined> {
  const name = { namespace: "kube-system", name: "kubun-ingress-ca" };
  const encoded = (await undefinedIfNotFound(client.get(resourceReferences.secrets, name)))?.data?.["tls.crt"];
  return encoded === undefined ? undefined : Buffer.from(encoded, "base64").toString();
}

export interface HttpsTarget {
  readonly address: string;
  readonly port: number;
  readonly host: string;
  /** Defaults to the CAs that this machine trusts. */
  readonly ca?: string | undefined;
  /** If false, any certificate is accepted. */
  readonly rejectUnauthorized?: boolean;
}

/** Returns the status code of `HEAD /`. Rejects if the certificate is not valid for the host. */
export function probeHttpsHost(
  { address, port, host, ca, rejectUnauthorized = true }: HttpsTarget,
  signal: AbortSignal,
): Promise<number> {
  const options = { host: address, port, servername: host, headers: { host }, method: "HEAD", signal };
  return new Promise((resolve, reject) => {
    request({ ...options, ...(ca && { ca }), rejectUnauthorized, agent: false }, (response) =>
      resolve(response.resume().statusCode ?? 0),
    )
      .on("error", reject)
      .end();
  });
}
