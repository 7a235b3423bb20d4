import { networkInterfaces } from "node:os";
import { cidrContainsIpString, isLoopbackIp, parseCidr } from "./ip.ts";

const variable = (name: string): string => process.env[name.toLowerCase()] || process.env[name] || "";

const proxyVariableOf = (protocol: string): string =>
  variable(protocol === "https:" ? "HTTPS_PROXY" : "HTTP_PROXY") || variable("ALL_PROXY");

const hasProxy = ["http:", "https:"].some(proxyVariableOf);

const hostOf = (url: string | URL): string => new URL(url).hostname.replaceAll(/[[\]]/g, "");

/**
 * Returns the `fetch` proxy option for an arbitrary URL. Proxies from the environment are bypassed for this machine's
 * own addresses. Requests between nodes use `proxy: false` instead.
 */
export function proxyOptionFor(url: string | URL): { readonly proxy?: false } {
  if (!hasProxy) return {};
  const host = hostOf(url);
  const isOwn = () => Object.values(networkInterfaces()).some((list) => list?.some(({ address }) => address === host));
  return host === "localhost" || isLoopbackIp(host) || isOwn() ? { proxy: false } : {};
}

/** Returns the URL of the proxy through which `fetch` with `proxyOptionFor` sends the request, if any. */
export function proxyFor(url: URL): string | undefined {
  const proxy = hasProxy && proxyVariableOf(url.protocol);
  if (!proxy || proxyOptionFor(url).proxy === false) return undefined;
  const isException = (text: string): boolean => {
    const cidr = parseCidr(text);
    if (cidr) return cidrContainsIpString(cidr, hostOf(url));
    const domain = `.${text.replace(/^\*?\./, "")}`;
    return text === "*" || [hostOf(url), url.hostname, url.host].some((name) => `.${name}`.endsWith(domain));
  };
  if (
    variable("NO_PROXY")
      .toLowerCase()
      .match(/[^\s,]+/g)
      ?.some(isException)
  )
    return undefined;
  return proxy.includes("://") ? proxy : `http://${proxy}`;
}

/** Returns the variables that give a program in Go the same proxy and CAs. Go adds `SSL_CERT_FILE` to the system's directory. */
export const outsideEnvironment = (): Readonly<Record<string, string | undefined>> => ({
  HTTP_PROXY: proxyVariableOf("http:") || undefined,
  HTTPS_PROXY: proxyVariableOf("https:") || undefined,
  NO_PROXY: variable("NO_PROXY") || undefined,
  SSL_CERT_FILE: process.env["SSL_CERT_FILE"] ?? process.env["NODE_EXTRA_CA_CERTS"],
  SSL_CERT_DIR: process.env["SSL_CERT_DIR"],
});
