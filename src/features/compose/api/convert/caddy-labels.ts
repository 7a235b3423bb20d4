/**
 * Parses the labels of caddy-docker-proxy. Only a site that consists of `reverse_proxy` is supported, so Caddy's
 * matchers and directive order never decide what is served.
 *
 * @see https://caddyserver.com/docs/caddyfile/concepts#addresses
 */
import { canonicalHost, type LabeledService, type LabelRoute, type UnsupportedRoute } from "./proxy-labels.ts";

export function caddyRoutes(services: readonly LabeledService[]): readonly (LabelRoute | UnsupportedRoute)[] {
  const isBound = services.some(({ labels }) => labels.keys().some((key) => /^caddy(_\d+)?\.default_bind/.test(key)));
  return services.flatMap((service) =>
    service.labels
      .keys()
      .filter((key) => /^caddy(_\d+)?$/.test(key))
      .flatMap((label) => siteRoutes(service, label, isBound)),
  );
}

function siteRoutes(
  { name: service, labels }: LabeledService,
  label: string,
  isBound: boolean,
): readonly (LabelRoute | UnsupportedRoute)[] {
  const origin = { proxy: "caddy", service, label } as const;
  const site = labels.below(label);
  const upstream = /^\{\{\s*upstreams(?:\s+(https?))?(?:\s+(\d+))?\s*\}\}$/.exec(site.get("reverse_proxy") ?? "");
  const other = site.keys().find((key) => !/^(reverse_proxy|tls|encode)$/.test(key));
  const ofSite = [
    other && `kubun has no equivalent of ${label}.${other}`,
    !upstream && "kubun supports reverse_proxy only with {{upstreams PORT}}",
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
    const isTls = upstream![1] === "https";
    const backend = { service, port: upstream![2] ?? (isTls ? "443" : "80"), isTls };
    return { ...origin, host, path: "/", priority: 0, scheme: isPlain ? "http" : "https", backend };
  });
}
