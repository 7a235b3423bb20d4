/** Asks a server whether it is ready, without credentials. */
import { joinHostPort } from "#lib/base/index.ts";
import type { ServerAddress } from "#store/cluster/index.ts";

const answerMsMax = 3_000;

/**
 * Resolves with the HTTP status of `/readyz`, or with undefined if the server does not answer. The certificate is not
 * checked, so the answer may only choose among known servers, or explain a failure.
 */
export async function askReadyz({ address, port }: ServerAddress): Promise<number | undefined> {
  const options = {
    proxy: false,
    tls: { rejectUnauthorized: false },
    signal: AbortSignal.timeout(answerMsMax),
  } as const;
  try {
    const response = await fetch(`https://${joinHostPort(address, port)}/readyz`, options);
    await response.bytes();
    return response.status;
  } catch {
    return undefined;
  }
}
