/**
 * Parses the labels of caddy-docker-proxy. Only a site that consists of `reverse_proxy` or `redir` is supported, so
 * Caddy's matchers and directive order never decide what is served.
 *
 * @see https://caddyserver.com/docs/caddyfile/concepts#addresses
 */
import type { StringMapping } from "../model.ts";
import {
  canonicalHost,
  type LabeledService,
  type LabelOutcome,
  protocolOptions,
  redirectOptions,
} from "./proxy-labels.ts";

export function caddyRoutes(services: readonly LabeledService[]): readonly LabelOutcome[] {
  const isBound = services.some(({ labels }) => labels.keys().some((key) => /^caddy(_\d+)?\.default_bind/.test(key)));
  return services.flatMap((service) =>
    service.labels.keys().flatMap((label): readonly LabelOutcome[] => {
      const [, site, directive] = /^(caddy(?:_\d+)?)(?:\.(.*))?$/s.exec(label) ?? [];
      if (site === undefined) return [];
      const origin = { proxy: "caddy", service: service.name, label } as const;
      if (!service.labels.get(site)?.trim()) return [{ ...origin, why: "kubun reads only sites, not global options" }];
      if (directive === "tls") return [{ ...origin, why: "the cluster decides who issues certificates" }];
      return directive === undefined ? siteRoutes(service, label, isBound) : [];
    }),
  );
}

function siteRoutes(
  { name: service, labels }: LabeledService,
  label: string,
  isBound: boolean,
): readonly LabelOutcome[] {
  const origin = { proxy: "caddy", service, label } as const;
  const site = labels.below(label);
  const upstream = /^\{\{\s*upstreams(?:\s+(https?|h2c))?(?:\s+(\d+))?\s*\}\}$/.exec(site.get("reverse_proxy") ?? "");
  const other = site.keys().find((key) => !/^(reverse_proxy|redir|tls|encode)$/.test(key));
  const redirect = redirectOf(site.get("redir") ?? "");
  const ofSite = [
    other && `kubun has no equivalent of ${label}.${other}`,
    site.get("redir") === undefined
      ? !upstream && "kubun supports reverse_proxy only with {{upstreams PORT}}"
      : !redirect && "kubun supports redir only with a URL, which may end in {uri}, and a status",
    isBound && "kubun does not know who can reach the address in default_bind",
  ].find(Boolean);
  const addresses = labels.get(label)!.match(/[^\s,]+/g) ?? [];
  return addresses.map((address) => {
    if (address.includes("{")) {
      const others = { words: [], priority: Infinity };
      return { ...origin, hosts: [], others, reason: "kubun cannot expand the placeholder in the address" };
    }
    const [, scheme, name = "", port, path] = /^(?:(https?):\/\/)?([^:/]*)(?::(\d+))?(.*)$/i.exec(address)!;
    const host = canonicalHost(name);
    const isPlain = scheme?.toLowerCase() === "http" || port === "80";
    const reason = [
      ofSite,
      host === "" && "the address has no host",
      path && "kubun supports no path in a site address",
      port && port !== (isPlain ? "80" : "443") && `kubun does not know who can reach port ${port}`,
    ].find(Boolean);
    // A site without a host gets only the requests that no other site matches.
    if (reason) return { ...origin, hosts: host === "" ? [] : [host], reason };
    const [, protocol = "http", upstreamPort = protocol === "https" ? "443" : "80"] = upstream ?? [];
    const options = {
      ...(protocol !== "http" && protocolOptions(protocol as "https" | "h2c")),
      ...(site.get("encode") !== undefined && { "kubun.dev/compression": "true" }),
      ...redirect,
    };
    const backend = { service, port: upstreamPort };
    return { ...origin, host, path: "/", priority: 0, scheme: isPlain ? "http" : "https", backend, options };
  });
}

/** @see https://caddyserver.com/docs/caddyfile/directives/redir */
function redirectOf(text: string): StringMapping | undefined {
  const [, url, uri, code = "302"] =
    /^(https?:\/\/[!#%-z~]+)(\{uri\})?(?:\s+(30[0-8]|permanent|temporary))?$/.exec(text.trim()) ?? [];
  const status = code === "permanent" ? 301 : Number(code) || 302;
  return url === undefined ? undefined : redirectOptions(url + (uri ? "$request_uri" : ""), status);
}
