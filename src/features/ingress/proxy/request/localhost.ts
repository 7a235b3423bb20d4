/** Restricts `localhost` and its subdomains (RFC 6761 §6.3) to clients on the node. Pure. */
import { isLoopbackIp, unmapIpv4 } from "#lib/base/index.ts";
import type { HttpClient, RequestHead } from "#lib/http/index.ts";

export const isLocalhostName = (host: string): boolean => host === "localhost" || host.endsWith(".localhost");

export const localhostOnlyMessage =
  "A localhost name answers only on the node itself. For other machines and pods, give the application a real host name.";

/** What a proxy says about its client can only count against a request, because a proxy on the node may relay anyone. */
export function isLocalRequest(
  { address, hasProxyHeader }: HttpClient,
  { headers }: RequestHead,
  isLocalhostClient?: (address: string) => boolean,
): boolean {
  const isRelayed = headers.some(
    ([name, value]) =>
      name === "x-forwarded-for" && value.split(",").some((hop) => !isLoopbackIp(unmapIpv4(hop.trim()))),
  );
  if (isRelayed || hasProxyHeader) return false;
  return isLoopbackIp(address) || (isLocalhostClient?.(address) ?? false);
}
