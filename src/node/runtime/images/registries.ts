/** Where images of a registry are pulled from: its mirrors, then the registry itself. */
import { isLoopback, type ImageReference } from "./reference.ts";

/** The contents of a k3s-style `registries.yaml`, with the files that it references already read. */
export interface Registries {
  /** Mirrors by registry name, such as `docker.io`. `*` matches all other registries. */
  readonly mirrors: Readonly<Record<string, Mirror>>;
  /** Settings by host, including the port if the URL has one. `*` matches all other hosts. */
  readonly hosts: Readonly<Record<string, RegistryHostSettings>>;
  /** Whether to never fall back to a registry that has mirrors. */
  readonly usesOnlyMirrors: boolean;
}

export interface Mirror {
  /** URLs that include the API path, such as `https://mirror.example.com/v2`. */
  readonly endpoints: readonly string[];
  /** Repository rewrites, which apply only to mirrors. The first matching pattern wins. */
  readonly rewrites: readonly { readonly pattern: string; readonly replacement: string }[];
}

export interface RegistryHostSettings {
  readonly credentials?: RegistryCredentials;
  readonly tls?: HostTls;
}

/** An identity token is an OAuth refresh token, which `docker login` receives from some registries. */
export type RegistryCredentials =
  { readonly username: string; readonly password: string } | { readonly identityToken: string };

/** TLS settings. The certificates and the key are PEM-encoded. */
export interface HostTls {
  /** CAs to trust in addition to the host's. */
  readonly ca?: string;
  readonly cert?: string;
  readonly key?: string;
  readonly skipsVerification: boolean;
}

export const noRegistries: Registries = { mirrors: {}, hosts: {}, usesOnlyMirrors: false };

export interface RegistryEndpoint {
  /** The API URL, such as `https://registry-1.docker.io/v2`. */
  readonly url: string;
  readonly repository: string;
  /** For a mirror, the upstream registry. Proxies that serve several registries expect it as `?ns=`. */
  readonly mirrorOf?: string;
  readonly credentials: RegistryCredentials | undefined;
}

/**
 * Returns the endpoints in the order to try. A pod's `pullSecret` is for the registry that the pod specifies, so the
 * secret is never sent to a mirror on another host.
 */
export function registryEndpointsOf(
  reference: ImageReference,
  registries: Registries,
  pullSecret: RegistryCredentials | undefined,
): readonly RegistryEndpoint[] {
  const { registry, repository } = reference;
  const own = apiUrlOf(registry);
  const mirror = entryOf(registries.mirrors, registry);
  const urls = mirror?.endpoints ?? [];
  const isRegistry = (url: string) => new URL(url).host === new URL(own).host;
  const isOwnLeftOut = urls.some(isRegistry) || (registries.usesOnlyMirrors && urls.length > 0);
  return [...urls, ...(isOwnLeftOut ? [] : [own])].map((url) => {
    const configured = registrySettingsOf(registries, new URL(url).host)?.credentials;
    if (isRegistry(url)) return { url, repository, credentials: pullSecret ?? configured };
    return { url, repository: rewrite(repository, mirror!), mirrorOf: registry, credentials: configured };
  });
}

const dockerHub = { name: "docker.io", host: "registry-1.docker.io" };

export function registrySettingsOf({ hosts }: Registries, host: string): RegistryHostSettings | undefined {
  return entryOf(hosts, host === dockerHub.host && !Object.hasOwn(hosts, host) ? dockerHub.name : host);
}

/** Reports whether the administrator has listed this host and port as a registry or a mirror. `*` does not count. */
export function isConfiguredRegistry({ mirrors, hosts }: Registries, host: string): boolean {
  const endpoints = Object.values(mirrors).flatMap((each) => each.endpoints);
  const names = [...Object.keys(mirrors), ...Object.keys(hosts), ...endpoints.map((url) => new URL(url).host)];
  return host !== "*" && names.includes(host);
}

/** Plain HTTP is used with loopback addresses only. */
function apiUrlOf(registry: string): string {
  if (registry === dockerHub.name) return `https://${dockerHub.host}/v2`;
  return `${isLoopback(registry) ? "http" : "https"}://${registry}/v2`;
}

/**
 * Expands `mirror.example.com:5000` to `https://mirror.example.com:5000/v2`. Returns undefined if `text` is invalid.
 */
export function parseEndpoint(text: string): string | undefined {
  const whole = text.includes("://") ? text : `${isLoopback(text.split("/")[0]) ? "http" : "https"}://${text}`;
  const url = URL.parse(whole);
  if (url === null || !/^https?:$/.test(url.protocol) || url.username + url.search + url.hash !== "") return undefined;
  return url.origin + (url.pathname.replace(/\/+$/, "") || "/v2");
}

function rewrite(repository: string, { rewrites }: Mirror): string {
  const rule = rewrites.find(({ pattern }) => new RegExp(pattern).test(repository));
  if (rule === undefined) return repository;
  // Go writes a group as `$1` or as `${1}`.
  const groups = (match: RegExpExecArray) =>
    rule.replacement.replace(/\$(?:\{(\d+)\}|(\d+))/g, (_, braced, bare) => match[Number(braced ?? bare)] ?? "");
  const match = new RegExp(rule.pattern).exec(repository)!;
  return repository.slice(0, match.index) + groups(match) + repository.slice(match.index + match[0].length);
}

function entryOf<T>(entries: Readonly<Record<string, T>>, name: string): T | undefined {
  return Object.hasOwn(entries, name) ? entries[name] : entries["*"];
}
