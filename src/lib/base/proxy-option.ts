import { networkInterfaces } from "node:os";
import { isLoopbackIp } from "./ip.ts";

const hasProxy = ["http_proxy", "https_proxy", "all_proxy"].some(
  (name) => process.env[name] || process.env[name.toUpperCase()],
);

/**
 * Returns the option of `fetch` for a server that may be anywhere. A proxy of the environment is never asked for this
 * machine itself. Requests between nodes use `proxy: false` instead.
 */
export function proxyOptionFor(url: string | URL): { readonly proxy?: false } {
  if (!hasProxy) return {};
  const host = new URL(url).hostname.replaceAll(/[[\]]/g, "");
  const isOwn = () => Object.values(networkInterfaces()).some((list) => list?.some(({ address }) => address === host));
  return host === "localhost" || isLoopbackIp(host) || isOwn() ? { proxy: false } : {};
}
