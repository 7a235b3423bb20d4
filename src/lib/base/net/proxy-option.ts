import { networkInterfaces } from "node:os";
import { isLoopbackIp } from "./ip.ts";

const hasProxy = ["http_proxy", "https_proxy", "all_proxy"].some(
  (name) => process.env[name] || process.env[name.toUpperCase()],
);

/**
 * Returns the `fetch` proxy option for an arbitrary URL. Proxies from the environment are bypassed for this machine's
 * own addresses. Requests between nodes use `proxy: false` instead.
 */
export function proxyOptionFor(url: string | URL): { readonly proxy?: false } {
  if (!hasProxy) return {};
  const host = new URL(url).hostname.replaceAll(/[[\]]/g, "");
  const isOwn = () => Object.values(networkInterfaces()).some((list) => list?.some(({ address }) => address === host));
  return host === "localhost" || isLoopbackIp(host) || isOwn() ? { proxy: false } : {};
}

/** Reports whether `fetch` with `proxyOptionFor` sends the request through a proxy set in the environment. */
export function isProxied(url: URL): boolean {
  const variable = (name: string) => process.env[name] || process.env[name.toUpperCase()] || "";
  const proxy = variable(url.protocol === "https:" ? "https_proxy" : "http_proxy") || variable("all_proxy");
  if (proxy === "" || proxyOptionFor(url).proxy === false) return false;
  const exceptions = variable("no_proxy")
    .split(",")
    .map((each) =>
      each
        .trim()
        .toLowerCase()
        .replace(/^\*?\./, ""),
    );
  const matches = (name: string) => exceptions.some((each) => each === "*" || `.${name}`.endsWith(`.${each}`));
  return !matches(url.hostname) && !matches(url.host);
}
