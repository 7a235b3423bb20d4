/** Client of the Docker Registry HTTP API v2, for pulls only. */
import { STATUS_CODES } from "node:http";
import * as v from "valibot";
import { fetchOutside, hostCaCertificates, proxyFor } from "#lib/base/io.ts";
import {
  type AddressCheck,
  type Clock,
  EgressDeniedError,
  type HostResolver,
  isIp,
  joinHostPort,
  permittedAddresses,
  raceTimeout,
  shortLine,
} from "#lib/base/index.ts";
import { tryDecodeJson } from "#lib/base/schema/index.ts";
import { RuntimeError } from "../types.ts";
import { type Descriptor, manifestMediaTypes } from "./manifest.ts";
import { isLoopback } from "./reference.ts";
import type { RegistryEndpoint, HostTls } from "./registries.ts";
import { download, type MinTransferRate } from "./download.ts";

export interface RegistryClientOptions {
  readonly clock: Clock;
  readonly endpoint: RegistryEndpoint;
  /** Returns the TLS settings for a host. Token servers and redirect targets have their own settings. */
  readonly tlsOf: (host: string) => HostTls | undefined;
  readonly egress: {
    readonly lookup: HostResolver;
    /** Returns whether a host, with its port, is exempt from `check`. */
    readonly isTrusted: (host: string) => boolean;
    readonly check: AddressCheck;
  };
  readonly pace: MinTransferRate;
  readonly signal: AbortSignal;
}

const tlsErrorCodes = /CERT|TLS|SSL|UNABLE_TO_|WRONG_VERSION_NUMBER|EPROTO/;
const redirectsMax = 9;
const attemptsMax = 5;
const passingStatuses: ReadonlySet<number> = new Set([408, 429, 500, 503, 504]);
const documentBytesMax = 8 * 1024 * 1024;

/**
 * Serves one pull from one endpoint, and caches the registry's token. Its methods throw `ImageNotFound`,
 * `RegistryUnavailable` or `ImagePullFailed`, with a message that does not name the image.
 */
export class RegistryClient {
  readonly #options: RegistryClientOptions;
  /** By origin, because a registry may redirect to another one. */
  readonly #authorizations = new Map<string, string>();

  constructor(options: RegistryClientOptions) {
    this.#options = options;
  }

  /** Returns the manifest's digest if a HEAD request reveals it. Docker Hub counts only GET requests as pulls. */
  async resolve(tagOrDigest: string): Promise<string | undefined> {
    const accept = manifestMediaTypes.join(", ");
    const { response } = await this.#request("HEAD", `manifests/${tagOrDigest}`, { accept });
    return (response.status === 200 && response.headers.get("docker-content-digest")) || undefined;
  }

  /** Returns the unchanged bytes, because their digest identifies the manifest. */
  async manifest(tagOrDigest: string): Promise<Uint8Array> {
    return this.#read(await this.#get(`manifests/${tagOrDigest}`, { accept: manifestMediaTypes.join(", ") }));
  }

  async document(digest: string): Promise<Uint8Array> {
    return this.#read(await this.#get(`blobs/${digest}`, {}));
  }

  /** Opens a blob, limited to the size in the descriptor. The caller must verify the digest. */
  async blob({ digest, size }: Descriptor): Promise<ReadableStream<Uint8Array>> {
    const path = `blobs/${digest}`;
    const resume = async (offset: number) => {
      const response = await this.#get(path, { range: `bytes=${offset}-` });
      if (response.headers.get("content-range")?.startsWith(`bytes ${offset}-`)) return bodyOf(response);
      discardBody(response);
      return undefined;
    };
    return download(bodyOf(await this.#get(path, {})), { ...this.#options, bytesMax: size, resume, failed });
  }

  async #read(response: Response): Promise<Uint8Array> {
    const chunks = download(bodyOf(response), { ...this.#options, bytesMax: documentBytesMax, failed });
    return Buffer.concat(await Array.fromAsync(chunks));
  }

  async #get(path: string, headers: Readonly<Record<string, string>>): Promise<Response> {
    const { response, url } = await this.#request("GET", path, headers);
    if (response.status === 200 || response.status === 206) return response;
    throw errorOf(response.status, url, await this.#reasonOf(response));
  }

  /** Answers each origin's challenge once, and repeats a request once for each status that may pass. */
  async #request(method: string, path: string, headers: Readonly<Record<string, string>>) {
    const { url: base, repository, mirrorOf } = this.#options.endpoint;
    const url = new URL(`${base}/${repository}/${path}`);
    if (mirrorOf !== undefined) url.searchParams.set("ns", mirrorOf);
    const handled = new Set<string>();
    for (;;) {
      const { response, origin } = await this.#follow(method, url, headers);
      const { status } = response;
      const isOwn = origin === url.origin;
      const challenges = status === 401 ? parseChallenges(response.headers.get("www-authenticate") ?? "") : [];
      const challenge =
        challenges.find(({ scheme }) => scheme === "bearer") ??
        challenges.find(({ scheme }) => isOwn && scheme === "basic");
      const isRepeated = handled.has(`${origin} ${status}`) || handled.size + 1 === attemptsMax;
      if (isRepeated || !(challenge || passingStatuses.has(status))) return { response, url };
      handled.add(`${origin} ${status}`);
      discardBody(response);
      if (challenge) this.#authorizations.set(origin, await this.#authorize(challenge, isOwn));
    }
  }

  /** Follows redirects manually, to send each origin only its own token, and to reject redirects to plain HTTP. */
  async #follow(method: string, start: URL, given: Readonly<Record<string, string>>) {
    let url = start;
    for (let count = 0; count <= redirectsMax; count++) {
      const authorization = this.#authorizations.get(url.origin);
      const headers = { ...given, "accept-encoding": "identity", ...(authorization && { authorization }) };
      const response = await this.#fetch(url, { method, headers });
      const location = response.headers.get("location");
      if (response.status < 300 || response.status >= 400 || !location) return { response, origin: url.origin };
      discardBody(response);
      url = this.#allowed(new URL(location, url));
    }
    throw failed("too many redirects");
  }

  /** Returns only the messages of a registry's error, because a tenant chooses the server and reads the result. */
  async #reasonOf(response: Response): Promise<string> {
    const bytes = await this.#read(response).catch(() => new Uint8Array());
    const { errors = [] } = tryDecodeJson(errorBodySchema, new TextDecoder().decode(bytes)) ?? {};
    return errors.length > 0 ? `: ${shortLine(errors.map(({ message }) => message).join("; "))}` : "";
  }

  async #fetch(url: URL, request: RequestInit): Promise<Response> {
    const { clock, pace } = this.#options;
    const giveUp = new AbortController();
    const signal = AbortSignal.any([this.#options.signal, giveUp.signal]);
    try {
      const result = this.#send(url, { ...request, decompress: false, signal });
      const response = await raceTimeout(clock, pace.periodMs, { result, late: undefined });
      if (response !== undefined) return response;
      giveUp.abort();
      throw new Error(`no response within ${pace.periodMs / 1000} s`);
    } catch (error) {
      this.#options.signal.throwIfAborted();
      const why = describeNetworkError(error, url);
      const isRefused =
        error instanceof EgressDeniedError || tlsErrorCodes.test((error as NodeJS.ErrnoException).code ?? "");
      throw (isRefused ? failed : unavailable)(
        `failed to do request: Get "${url.origin}${url.pathname}": ${why}`,
        error,
      );
    }
  }

  /** Connects to an address that the guard permits, unless the host is trusted. */
  async #send(url: URL, request: BunFetchRequestInit): Promise<Response> {
    const { tlsOf, egress } = this.#options;
    const isSecure = url.protocol === "https:";
    const tls = isSecure ? tlsOptionsOf(tlsOf(url.host)) : undefined;
    const sendByName = () => fetchOutside(url, { ...request, ...(tls && { tls }) });
    if (egress.isTrusted(url.host)) return sendByName();

    const host = url.hostname.replace(/^\[|\]$/g, "");
    const port = Number(url.port || (isSecure ? 443 : 80));
    const resolving = permittedAddresses({ host, port }, egress);
    if (proxyFor(url) !== undefined) {
      // The proxy resolves the name, and a node behind a proxy often cannot resolve the name itself.
      await resolving.catch((error: unknown) =>
        error instanceof EgressDeniedError ? Promise.reject(error) : undefined,
      );
      return sendByName();
    }

    const headers = new Headers(request.headers);
    headers.set("host", url.host);
    const serverName = isIp(host) ? {} : { serverName: host };
    const pinned = { ...request, ...(tls && { tls: { ...tls, ...serverName } }), headers, proxy: false } as const;
    let failure: unknown;
    for (const address of await resolving) {
      try {
        return await fetchOutside(
          `${url.protocol}//${joinHostPort(address, port)}${url.pathname}${url.search}`,
          pinned,
        );
      } catch (error) {
        failure ??= error;
      }
    }
    throw failure;
  }

  /** The pod's credentials are only for the image's own registry. */
  async #authorize({ scheme, parameters }: Challenge, isOwn: boolean): Promise<string> {
    const { repository } = this.#options.endpoint;
    const credentials = isOwn ? this.#options.endpoint.credentials : undefined;
    const login = credentials && "username" in credentials ? credentials : undefined;
    const basic = login && `Basic ${Buffer.from(`${login.username}:${login.password}`).toString("base64")}`;
    if (scheme === "basic") {
      if (!basic) throw denied("no basic auth credentials");
      return basic;
    }
    const { realm = "", service, scope = `repository:${repository}:pull` } = Object.fromEntries(parameters);
    if (!URL.canParse(realm)) throw denied("the registry did not specify a token server");
    const url = this.#allowed(new URL(realm));
    const wanted = { ...(service ? { service } : {}), scope };
    if (credentials && "identityToken" in credentials) {
      const grant = { grant_type: "refresh_token", refresh_token: credentials.identityToken, client_id: "kubun" };
      return this.#token(url, { method: "POST", body: new URLSearchParams({ ...wanted, ...grant }) });
    }
    for (const [name, value] of Object.entries(wanted)) url.searchParams.set(name, value);
    return this.#token(url, { headers: basic ? { authorization: basic } : {} });
  }

  async #token(url: URL, request: RequestInit): Promise<string> {
    const response = await this.#fetch(url, request);
    if (!response.ok)
      throw (isOutage(response.status) ? unavailable : denied)(
        `failed to fetch token: unexpected status: ${response.status}${await this.#reasonOf(response)}`,
      );
    const bytes = await this.#read(response);
    const body = (await new Response(bytes).json().catch(() => null)) as Record<string, unknown> | null;
    const token = body?.["token"] ?? body?.["access_token"];
    if (typeof token !== "string") throw denied("the token server returned no token");
    return `Bearer ${token}`;
  }

  /**
   * Allows plain HTTP only for loopback addresses, and for endpoints that the administrator configured with plain HTTP.
   */
  #allowed(url: URL): URL {
    const { hostname, protocol } = new URL(this.#options.endpoint.url);
    const isPlainAllowed = isLoopback(url.hostname) || (protocol === "http:" && !isLoopback(hostname));
    if (url.protocol === "https:" || (url.protocol === "http:" && isPlainAllowed)) return url;
    throw failed(`refusing to speak ${url.protocol}// with ${url.hostname}`);
  }
}

const errorBodySchema = v.object({ errors: v.array(v.object({ message: v.string() })) });

/** A rate limit says nothing about who may have the image. */
const isOutage = (status: number): boolean => status >= 500 || status === 429;

function errorOf(status: number, url: URL, reason: string): RuntimeError {
  const blob = /\/blobs\/([^/]+)$/.exec(url.pathname)?.[1];
  if (status === 404 && blob) return failed(`the registry has the manifest, but not its blob ${blob}`);
  if (status === 404) return new RuntimeError("ImageNotFound", "not found");
  if (status === 401 || status === 403) return denied(`authorization failed${reason}`);
  return (isOutage(status) ? unavailable : failed)(
    `unexpected status from GET request to ${url.origin}${url.pathname}: ${status} ${STATUS_CODES[status] ?? ""}${reason}`,
  );
}

const bodyOf = (response: Response): ReadableStream<Uint8Array> => response.body ?? new Blob([]).stream();

function failed(detail: string, cause?: unknown): RuntimeError {
  return new RuntimeError("ImagePullFailed", detail, cause);
}

function unavailable(detail: string, cause?: unknown): RuntimeError {
  return new RuntimeError("RegistryUnavailable", detail, cause);
}

function denied(detail: string): RuntimeError {
  return failed(`pull access denied, repository does not exist or may require authorization: ${detail}`);
}

function tlsOptionsOf(tls: HostTls | undefined): Bun.TLSOptions {
  const { ca, cert, key, skipsVerification = false } = tls ?? {};
  return {
    ca: [...(ca === undefined ? [] : [ca]), ...hostCaCertificates()],
    ...(cert === undefined || key === undefined ? {} : { cert, key }),
    rejectUnauthorized: !skipsVerification,
  };
}

interface Challenge {
  /** In lower case, as are the names of the parameters. */
  readonly scheme: string;
  readonly parameters: Map<string, string>;
}

/** Parses `WWW-Authenticate` (RFC 9110 §11.6.1), in which a word without a value begins the next challenge. */
export function parseChallenges(header: string): readonly Challenge[] {
  const challenges: Challenge[] = [];
  for (const [, word, quoted, bare] of header.matchAll(/([\w.-]+)(?:=(?:"((?:[^"\\]|\\.)*)"|([^\s,]*)))?/g)) {
    const value = quoted?.replaceAll(/\\(.)/g, "$1") ?? bare;
    if (value === undefined) challenges.push({ scheme: word!.toLowerCase(), parameters: new Map() });
    else challenges.at(-1)?.parameters.set(word!.toLowerCase(), value);
  }
  return challenges;
}

function describeNetworkError(error: unknown, url: URL): string {
  if (error instanceof EgressDeniedError) {
    return `${error.message}; an administrator can allow it by listing "${url.host}" under mirrors in registries.yaml`;
  }
  const { code = "", message } = error as NodeJS.ErrnoException;
  if (code === "ConnectionRefused" || code === "ECONNREFUSED")
    return `dial tcp ${url.host}: connect: connection refused`;
  if (code === "ENOTFOUND" || code === "DNSException") return `dial tcp: lookup ${url.hostname}: no such host`;
  if (/SELF_SIGNED|UNABLE_TO_(VERIFY|GET_ISSUER)/.test(code)) {
    return "x509: certificate signed by unknown authority; set ca_file in registries.yaml to the registry's CA certificate";
  }
  if (/WRONG_VERSION_NUMBER|EPROTO/.test(code)) {
    return "server gave HTTP response to HTTPS client; allow that with an http:// endpoint in registries.yaml";
  }
  return message;
}

/**
 * Ignores errors, because canceling the body of a broken connection rejects, which would crash the process if
 * unhandled.
 */
function discardBody({ body }: Response): void {
  body?.cancel().catch(() => undefined);
}
