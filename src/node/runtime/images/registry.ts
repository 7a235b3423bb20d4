/** Client of the Docker Registry HTTP API v2, for pulls only. */
import { STATUS_CODES } from "node:http";
import { isProxied, proxyOptionFor } from "#lib/base/io.ts";
import { getCACertificates } from "node:tls";
import {
  type AddressCheck,
  type Clock,
  EgressDeniedError,
  isIp,
  joinHostPort,
  type HostResolver,
  permittedAddresses,
  raceTimeout,
} from "#lib/base/index.ts";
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
const redirectsMax = 5;
const documentBytesMax = 8 * 1024 * 1024;

/**
 * Serves one pull from one endpoint, and caches the registry's token. Its methods throw `ImageNotFound`,
 * `RegistryUnavailable` or `ImagePullFailed`, with a message that does not name the image.
 */
export class RegistryClient {
  readonly #options: RegistryClientOptions;
  #authorization: string | undefined;

  constructor(options: RegistryClientOptions) {
    this.#options = options;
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
    const { url: base, repository, mirrorOf } = this.#options.endpoint;
    const url = new URL(`${base}/${repository}/${path}`);
    if (mirrorOf !== undefined) url.searchParams.set("ns", mirrorOf);
    const first = await this.#follow(url, headers);
    if (first.status !== 401) return check(first, url);
    discardBody(first);
    this.#authorization = await this.#authorize(first.headers.get("www-authenticate") ?? "");
    return check(await this.#follow(url, headers), url);
  }

  /** Follows redirects manually, to send credentials only to the registry and to reject redirects to plain HTTP. */
  async #follow(start: URL, given: Readonly<Record<string, string>>): Promise<Response> {
    let url = start;
    for (let count = 0; count <= redirectsMax; count++) {
      const headers: Record<string, string> = { ...given, "accept-encoding": "identity" };
      if (this.#authorization && url.origin === start.origin) headers["authorization"] = this.#authorization;
      const response = await this.#fetch(url, { headers });
      const location = response.headers.get("location");
      if (response.status < 300 || response.status >= 400 || !location) return response;
      discardBody(response);
      url = this.#allowed(new URL(location, url));
    }
    throw failed("too many redirects");
  }

  async #fetch(url: URL, request: RequestInit): Promise<Response> {
    const { clock, pace } = this.#options;
    const giveUp = new AbortController();
    const signal = AbortSignal.any([this.#options.signal, giveUp.signal]);
    try {
      const result = this.#send(url, { ...request, redirect: "manual", decompress: false, signal });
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
    const sendByName = () => fetch(url, { ...request, ...(tls && { tls }), ...proxyOptionFor(url) });
    if (egress.isTrusted(url.host)) return sendByName();

    const host = url.hostname.replace(/^\[|\]$/g, "");
    const port = Number(url.port || (isSecure ? 443 : 80));
    const resolving = permittedAddresses({ host, port }, egress);
    if (isProxied(url)) {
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
        return await fetch(`${url.protocol}//${joinHostPort(address, port)}${url.pathname}${url.search}`, pinned);
      } catch (error) {
        failure ??= error;
      }
    }
    throw failure;
  }

  async #authorize(challenge: string): Promise<string> {
    const { credentials, repository } = this.#options.endpoint;
    const login = credentials && "username" in credentials ? credentials : undefined;
    const basic = login && `Basic ${Buffer.from(`${login.username}:${login.password}`).toString("base64")}`;
    const scheme = challenge.split(" ", 1)[0]?.toLowerCase();
    if (scheme === "basic") {
      if (!basic) throw denied("no basic auth credentials");
      return basic;
    }
    if (scheme !== "bearer") throw denied(`unknown authentication scheme ${JSON.stringify(scheme)}`);
    const { realm = "", service, scope = `repository:${repository}:pull` } = parseChallenge(challenge);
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
    const bytes = await this.#read(response);
    if (!response.ok)
      throw (response.status >= 500 ? unavailable : denied)(
        `failed to fetch token: unexpected status: ${response.status}`,
      );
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

function check(response: Response, url: URL): Response {
  const { status } = response;
  if (status === 200 || status === 206) return response;
  discardBody(response);
  const blob = /\/blobs\/([^/]+)$/.exec(url.pathname)?.[1];
  if (status === 404 && blob) throw failed(`the registry has the manifest, but not its blob ${blob}`);
  if (status === 404) throw new RuntimeError("ImageNotFound", "not found");
  if (status === 401 || status === 403) throw denied("authorization failed");
  throw (status >= 500 ? unavailable : failed)(
    `unexpected status from GET request to ${url.origin}${url.pathname}: ${status} ${STATUS_CODES[status] ?? ""}`,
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

let hostCaCertificates: readonly string[] | undefined;

/**
 * Adds the system CA store, where administrators install their own CAs. By default, Bun trusts only its bundled list.
 */
function tlsOptionsOf(tls: HostTls | undefined): Bun.TLSOptions {
  hostCaCertificates ??= [...new Set([...getCACertificates("system"), ...getCACertificates("default")])];
  const { ca, cert, key, skipsVerification = false } = tls ?? {};
  return {
    ca: [...(ca === undefined ? [] : [ca]), ...hostCaCertificates],
    ...(cert === undefined || key === undefined ? {} : { cert, key }),
    rejectUnauthorized: !skipsVerification,
  };
}

export function parseChallenge(challenge: string): Readonly<Record<string, string>> {
  // Without the word boundary, a long word takes quadratic time.
  return Object.fromEntries([...challenge.matchAll(/\b(\w+)="([^"]*)"/g)].map(([, key, value]) => [key, value]));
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
