/** What `x-kubun` and the labels of Traefik and caddy-docker-proxy are parsed into. */
import type { StringMapping } from "../model.ts";

/** Where a route is defined, for messages. */
export interface RouteOrigin {
  readonly proxy: "traefik" | "caddy" | "kubun";
  /** The Compose service that has the label. */
  readonly service: string;
  readonly label: string;
}

/** Forwards the requests for one host and path. */
export interface LabelRoute extends RouteOrigin {
  readonly host: string;
  /** A prefix of the path's text, so `/a` also matches `/ab`. With `isExact`, the whole path. */
  readonly path: string;
  readonly isExact?: boolean | undefined;
  /** Among the routes that match a request, the highest priority wins. */
  readonly priority: number;
  /** `any` means HTTP, and also HTTPS if the proxy's own configuration enables TLS for all routes. */
  readonly scheme: "http" | "https" | "any";
  /** Redirects plain HTTP to HTTPS instead of forwarding it. */
  readonly redirects?: boolean | undefined;
  readonly backend: LabelRouteBackend;
  /** Ingress annotations. A path gets those of every route that wins for either scheme. */
  readonly protections?: StringMapping | undefined;
  /** Ingress annotations that protect nothing. */
  readonly options?: StringMapping | undefined;
  readonly users?: LabelUsers | undefined;
  readonly forwardAuth?: LabelForwardAuth | undefined;
  readonly headers?: LabelHeaders | undefined;
  /** The first of these that starts the path is removed from it, and then `addedPrefix` is prepended. */
  readonly strippedPrefixes?: readonly string[] | undefined;
  readonly addedPrefix?: string | undefined;
  /** The suffix of the Ingress's name, if the paths that have it agree in their settings. */
  readonly suffix?: string | undefined;
}

export const nginxPrefix = "nginx.ingress.kubernetes.io/";
export const allowListAnnotation = `${nginxPrefix}allowlist-source-range`;
export const loginAnnotation = `${nginxPrefix}enable-global-auth`;
export const redirectAnnotation = `${nginxPrefix}temporal-redirect`;

export const redirectOptions = (location: string, status: number): StringMapping => ({
  [redirectAnnotation]: location,
  [`${redirectAnnotation}-code`]: String(status),
});

const backendProtocols = { http: "HTTP", https: "HTTPS", h2c: "GRPC", grpc: "GRPC" };

export const protocolOptions = (scheme: keyof typeof backendProtocols): StringMapping => ({
  [`${nginxPrefix}backend-protocol`]: backendProtocols[scheme],
});

export interface LabelUsers {
  /** An `auth-file` has lines in htpasswd format, and an `auth-map` has one entry for each user. */
  readonly type: "auth-file" | "auth-map";
  readonly data: StringMapping;
}

/** A label that kubun can drop without opening anything. */
export interface IgnoredLabel extends RouteOrigin {
  readonly why: string;
}

export type LabelOutcome = LabelRoute | UnsupportedRoute | IgnoredLabel;

export interface LabelForwardAuth {
  readonly url: string;
  /** Set if the URL's host is a service of the project. */
  readonly backend?: LabelRouteBackend | undefined;
  /** Lowercase names of the headers to copy from the auth response to the request. */
  readonly responseHeaders: readonly string[];
}

/** Names are lowercase. An empty value removes the header. */
export interface LabelHeaders {
  readonly request: StringMapping;
  readonly response: StringMapping;
  readonly hsts?: string | undefined;
}

export interface LabelRouteBackend {
  /** The name of a Compose service. */
  readonly service: string;
  readonly port: string;
}

/** A route that kubun cannot reproduce. It may protect some requests that other routes match too. */
export interface UnsupportedRoute extends RouteOrigin {
  readonly reason: string;
  /** The hosts that it names. */
  readonly hosts: readonly string[];
  /** Set if it may also match other hosts. */
  readonly others?: HostPatternHint | undefined;
}

export interface HostPatternHint {
  /** Every matching host contains all of these words. */
  readonly words: readonly string[];
  readonly priority: number;
  /** The route does nothing but redirect plain HTTP to HTTPS. */
  readonly onlyRedirects?: boolean;
}

export const isProxyLabel = (key: string): boolean => /^(traefik\.|caddy(_\d+)?(\.|$))/i.test(key);

/** Proxies ignore letter case and a trailing dot. */
export const canonicalHost = (host: string): string => host.toLowerCase().replace(/\.$/, "");

/** Labels with dot-separated, case-insensitive keys. */
export class ProxyLabels {
  readonly #values: ReadonlyMap<string, string>;

  constructor(values: StringMapping) {
    this.#values = new Map(Object.entries(values).map(([key, value]) => [key.toLowerCase(), value]));
  }

  get(key: string): string | undefined {
    return this.#values.get(key.toLowerCase());
  }

  keys(): readonly string[] {
    return [...this.#values.keys()];
  }

  below(prefix: string): ProxyLabels {
    const start = `${prefix.toLowerCase()}.`;
    const entries = [...this.#values].filter(([key]) => key.startsWith(start));
    return new ProxyLabels(Object.fromEntries(entries.map(([key, value]) => [key.slice(start.length), value])));
  }

  filter(isKept: (key: string) => boolean): ProxyLabels {
    return new ProxyLabels(Object.fromEntries([...this.#values].filter(([key]) => isKept(key))));
  }

  namesBelow(prefix: string): readonly string[] {
    const keys = this.below(prefix).keys();
    return [...new Set(keys.map((key) => key.split(".")[0]))];
  }

  equals(other: ProxyLabels): boolean {
    return this.#values.size === other.#values.size && this.keys().every((key) => this.get(key) === other.get(key));
  }
}

/** A Compose service, as a proxy sees it. */
export interface LabeledService {
  readonly name: string;
  /** All names by which other containers reach it, in lowercase. */
  readonly hostNames: readonly string[];
  readonly labels: ProxyLabels;
  /** The TCP ports in the order of the file, or else the image's only port, or else 80. */
  readonly ports: readonly number[];
}
