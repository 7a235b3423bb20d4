/** Sends requests to extension servers on behalf of a user. */
import type { APIService } from "#api/types/apiregistration.v1.ts";
import type { World } from "#lib/base/index.ts";
import { readText } from "#lib/base/index.ts";
import { sendWithFailover } from "../outbound/failover.ts";
import { backendAddressesOf, outboundTargetOf, type ServiceResolver } from "../outbound/target.ts";
import type { ClientCertificate, OutboundRequest, Transport } from "../outbound/http-transport.ts";
import type { Tunnel, UserInfo } from "../types.ts";
import { proxyRequestHeaders } from "./headers.ts";

export interface ExtensionRequest {
  readonly method: string;
  readonly path: string;
  /** Includes the leading `?`, or is empty. */
  readonly query: string;
  readonly headers: Headers;
  readonly body: OutboundRequest["body"];
  readonly user: UserInfo;
  readonly signal: AbortSignal;
}

/** The user for this server's own requests. */
const aggregatorUser = { username: "system:kube-aggregator", groups: ["system:masters"] };

export class ExtensionClient {
  readonly #world: World;
  readonly #backends: ServiceResolver;
  readonly #transport: Transport;
  readonly #certificate: ClientCertificate | undefined;

  /** `certificate` is the front proxy client certificate, which makes extension servers trust the user headers. */
  constructor(
    world: World,
    backends: ServiceResolver,
    transport: Transport,
    certificate: ClientCertificate | undefined,
  ) {
    this.#world = world;
    this.#backends = backends;
    this.#transport = transport;
    this.#certificate = certificate;
  }

  /** Rejects with a descriptive Error if there is no response. */
  send(service: APIService, request: ExtensionRequest): Promise<Response> {
    return this.#pass(service, request, (outbound) => this.#transport.send(outbound));
  }

  /** Sends a GET request as this server. Also rejects if the response is incomplete after `timeoutMs`. */
  async get(
    service: APIService,
    path: string,
    timeoutMs: number,
  ): Promise<{ readonly status: number; readonly text: string }> {
    const limit = new AbortController();
    const cancelTimer = this.#world.clock.after(timeoutMs, () => limit.abort());
    const headers = new Headers({ accept: "application/json" });
    const request = { method: "GET", path, query: "", headers, body: undefined, user: aggregatorUser };
    try {
      const response = await this.send(service, { ...request, signal: limit.signal });
      return { status: response.status, text: await readText(response) };
    } catch (error) {
      throw limit.signal.aborted ? new Error("context deadline exceeded", { cause: error }) : error;
    } finally {
      cancelTimer();
    }
  }

  upgrade(service: APIService, request: ExtensionRequest): Promise<Response | Tunnel> {
    const { headers } = request;
    // Re-add the header, which `proxyRequestHeaders` strips as hop-by-hop.
    const upgrade = ["upgrade", headers.get("upgrade") ?? ""] as const;
    return this.#pass(service, request, (outbound) =>
      this.#transport.upgrade({ ...outbound, headers: [...outbound.headers, upgrade] }),
    );
  }

  async #pass<T>(
    { spec }: APIService,
    request: ExtensionRequest,
    send: (outbound: OutboundRequest) => Promise<T>,
  ): Promise<T> {
    const { method, path, query, headers, body, user, signal } = request;
    const destination = { service: { ...spec?.service, path } };
    const target = outboundTargetOf(destination);
    const trust = { caBundle: spec?.caBundle, isInsecure: spec?.insecureSkipTLSVerify, client: this.#certificate };
    const outbound = { target, query, method, headers: proxyRequestHeaders(headers, user), body, trust, signal };
    const all = backendAddressesOf(destination, this.#backends);
    // A stream can be read only once, so it cannot be retried.
    const addresses = body instanceof ReadableStream ? all.slice(0, 1) : all;
    return sendWithFailover({ random: this.#world.random, target, addresses }, (address) =>
      send({ ...outbound, address }),
    );
  }
}
