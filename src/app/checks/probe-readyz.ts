/** Checks a server's readiness without credentials. */
import { clusterIdHeader } from "#api/kubun/index.ts";
import { joinHostPort } from "#lib/base/index.ts";
import type { ServerAddress } from "#store/cluster/index.ts";

const answerMsMax = 3_000;

/**
 * Returns the HTTP status of `/readyz`, or undefined if the server does not respond. The certificate is not verified,
 * so use the result only to choose among known servers or to explain a failure.
 */
export async function probeReadyz(server: ServerAddress): Promise<number | undefined> {
  return (await fetchReadyz(server))?.status;
}

/** Returns true if the server claims to have a quorum of this cluster. Like `probeReadyz`, it is not authenticated. */
export async function serverReportsQuorum(clusterId: string, server: ServerAddress): Promise<boolean> {
  const response = await fetchReadyz(server);
  return response?.ok === true && response.headers.get(clusterIdHeader) === clusterId;
}

async function fetchReadyz({ address, port }: ServerAddress): Promise<Response | undefined> {
  const options = {
    proxy: false,
    tls: { rejectUnauthorized: false },
    signal: AbortSignal.timeout(answerMsMax),
  } as const;
  try {
    const response = await fetch(`https://${joinHostPort(address, port)}/readyz`, options);
    await response.bytes();
    return response;
  } catch {
    return undefined;
  }
}
