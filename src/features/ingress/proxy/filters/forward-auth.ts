/**
 * Sends auth subrequests to external authentication services. A subrequest goes
 *
 * - to a Service's endpoints, for a name such as `auth.tools.svc.cluster.local`;
 * - through this proxy's routes, for the request's own host and other hosts in the same namespace;
 * - otherwise to the address that the name resolves to in DNS.
 *
 * Hosts in other namespaces are not looked up in the routes, because a tenant could claim an external service's name.
 * Subrequests originate from the node, which NetworkPolicies do not restrict, so the egress guard limits their
 * destinations.
 */
import type { Informer } from "#api/client/index.ts";
import type { Service } from "#api/types/core.v1.ts";
import { EgressDeniedError, errorMessage, isIp, type World } from "#lib/base/index.ts";
import { LoadingCache } from "#lib/cache/index.ts";
import type { BodyEvents, Header, RequestHead, ResponseHead, UpstreamServer, ServerStream } from "#lib/http/index.ts";
import { type EgressGuardOptions, EgressGuard, serviceDenialReason } from "#node/egress/index.ts";
import type { ForwardAuth, RouteBackend } from "../../api/routing/index.ts";
import type { Upstream } from "../exchange.ts";
import { expandRequestTemplate, type ProxyRequest, schemeOf } from "../request/request.ts";
import type { RecentFailures } from "../telemetry/recent-failures.ts";
import { applyHeaderChanges } from "./filters.ts";
import type { ReferencedData } from "./referenced-data.ts";

export interface ForwardAuthOptions {
  readonly world: Pick<World, "clock">;
  readonly upstream: Pick<Upstream, "request">;
  readonly data: Pick<ReferencedData, "headers">;
  readonly failures: RecentFailures;
  readonly egress: Omit<EgressGuardOptions, "clock" | "services">;
  readonly clusterDomain: string;
  readonly services: Pick<Informer<Service>, "get" | "list">;
  readonly toService: (subrequest: ProxyRequest, backend: RouteBackend, stream: ServerStream) => BodyEvents;
  /** Returns undefined if neither the request's own host nor its namespace has a route for the subrequest. */
  readonly toRoute: (about: ProxyRequest, subrequest: RequestHead, stream: ServerStream) => BodyEvents | undefined;
}

export interface AuthResponse extends Pick<ResponseHead, "status" | "headers"> {
  /** Empty unless the response is passed on to the client. */
  readonly body: Uint8Array;
}

const answerMsMax = 30_000;
const addressAgeMs = 30_000;
/** A longer response body is not read, so its connection is closed instead of reused. */
const bodyBytesMax = 256 * 1024;

export class ForwardAuthClient {
  readonly #options: ForwardAuthOptions;
  readonly #egress: EgressGuard;

  constructor(options: ForwardAuthOptions) {
    this.#options = options;
    const { world, egress, services } = options;
    const { clock } = world;
    const addresses = new LoadingCache<readonly string[]>(clock, { name: "auth-addresses", bytesMax: 1024 * 1024 });
    const lookup = async (host: string) =>
      addresses.get(
        host,
        () => egress.lookup(host),
        () => addressAgeMs,
      );
    this.#egress = new EgressGuard({ ...egress, clock, lookup, services: () => services.list() });
  }

  /** Sends the subrequest and returns the response, or undefined if there is none. */
  async ask(request: ProxyRequest, auth: ForwardAuth, signal: AbortSignal): Promise<AuthResponse | undefined> {
    const { world, failures } = this.#options;
    const subject = `The authentication service of the ${request.route.owner}`;
    const setting = auth.isGlobal ? "kubun.dev/global-auth-url on the IngressClass kubun" : "auth-url";
    const answer = new SubrequestResponse();
    const cancel = world.clock.after(answerMsMax, () => answer.fail(new Error("it did not respond in time")));
    signal.addEventListener("abort", () => answer.fail(new Error("the client disconnected")));
    void answer.ended.then(cancel);
    this.#send(request, auth, answer).catch((error: Error) => answer.fail(error));
    try {
      const head = await answer.head;
      if (head.status >= 502) throw new Error(`it returned status ${head.status}`);
      const isPassedOn = auth.isTraefikStyle && head.status >= 300;
      const body = isPassedOn ? await answer.body() : new Uint8Array();
      const isUnderstood =
        head.status < (auth.isTraefikStyle ? 400 : 300) || head.status === 401 || head.status === 403;
      if (isUnderstood) failures.end(subject);
      else if (head.status !== 400)
        failures.note(request.route.owner, subject, {
          predicate: `returns status ${head.status}`,
          remedy: `Correct ${setting}: it must return 2xx, 401 or 403.`,
        });
      return { ...head, body };
    } catch (error) {
      const remedy = `Start that service, or correct ${setting}.`;
      if (!signal.aborted)
        failures.note(request.route.owner, subject, {
          predicate: `is unavailable, so the route returns 503: ${errorMessage(error)}`,
          remedy,
        });
      return undefined;
    }
  }

  async #send(request: ProxyRequest, auth: ForwardAuth, answer: SubrequestResponse): Promise<void> {
    const { upstream, clusterDomain, toService, toRoute } = this.#options;
    if (request.isSubrequest) throw new Error("its own route requires authentication");
    const url = new URL(expandRequestTemplate(auth.url, request));
    const head = this.#subrequestOf(request, auth, url);
    const host = url.hostname.replace(/^\[|\]$|\.$/g, "");
    const isSecure = url.protocol === "https:";
    const port = Number(url.port || (isSecure ? 443 : 80));
    // Like nginx, the proxy does not verify the auth service's certificate.
    const tls = isSecure ? { serverName: isIp(host) ? undefined : host } : undefined;
    const isFixed = hasFixedHost(auth);
    const [, service, namespace] = /^([^.]+)\.([^.]+)\.svc$/.exec(host.replace(`.${clusterDomain}`, "")) ?? [];
    if (isFixed && service && namespace) {
      if (!auth.isGlobal) this.#checkConsent(request.route.namespace, { namespace, service });
      return answer.follow(
        toService({ ...request, head, isSubrequest: true }, { namespace, service, port, tls }, answer),
      );
    }
    const routed = toRoute(request, head, answer);
    if (routed) return answer.follow(routed);
    // Do not resolve a host that contains a variable, or a client could point the subrequest at its own server.
    if (!isFixed) throw new Error("its host contains a variable, and this cluster has no route for the result");
    const address = await this.#egress.resolve({ host, port, namespace: request.route.namespace }).catch(addRemedy);
    answer.request(upstream, { address, port, tls }, head);
  }

  #checkConsent(asking: string, { namespace, service: name }: Pick<RouteBackend, "namespace" | "service">): void {
    const { services, egress } = this.#options;
    const service = services.get(`${namespace}/${name}`) ?? { metadata: { namespace, name } };
    const refusal = serviceDenialReason(service, asking, egress.hasNetworkPolicies(namespace));
    if (refusal !== undefined) throw new Error(refusal);
  }

  /** Builds the subrequest from the request's headers, without the body, plus the headers that ingress-nginx adds. */
  #subrequestOf(request: ProxyRequest, auth: ForwardAuth, url: URL): RequestHead {
    const { head, client } = request;
    const about = Object.entries({
      "x-original-url": `${schemeOf(client)}://${head.authority}${head.target}`,
      "x-original-uri": head.target,
      "x-original-method": head.method,
      "x-sent-from": "nginx-ingress-controller",
      ...(auth.isTraefikStyle && {
        "x-forwarded-method": head.method,
        "x-forwarded-host": head.authority,
        "x-forwarded-uri": head.target,
      }),
      ...Object.fromEntries(
        [...auth.requestHeaders].map(([name, text]) => [name, expandRequestTemplate(text, request)]),
      ),
    });
    const own = applyHeaderChanges(
      head.headers.filter(([name]) => name !== "content-length"),
      {
        set: about.flatMap(([name, value]) => (value ? { name, value } : [])),
        remove: about.map(([name]) => name),
      },
    );
    const set = auth.requestHeadersFrom && this.#options.data.headers(auth.requestHeadersFrom);
    const headers = applyHeaderChanges(own, set && { set });
    return { method: auth.method, authority: url.host, target: url.pathname + url.search, headers, hasBody: false };
  }
}

function addRemedy(error: unknown): never {
  if (!(error instanceof EgressDeniedError)) throw error;
  throw new Error(`${error.message}; use a Service as NAME.NAMESPACE.svc instead`);
}

function hasFixedHost({ url }: ForwardAuth): boolean {
  const text = url.map((part) =>
    typeof part === "string" ? part : part.type === "request" && part.name === "scheme" ? "http" : "$",
  );
  return !/^\w+:\/\/[^/?]*\$/.test(text.join(""));
}

/** Receives the response to an auth subrequest. */
class SubrequestResponse implements ServerStream {
  readonly isFull = false;
  readonly #head = Promise.withResolvers<ResponseHead>();
  readonly #end = Promise.withResolvers<void>();
  readonly head = this.#head.promise;
  readonly ended = this.#end.promise;
  #cancel: ((reason: Error) => void) | undefined;
  #isOver = false;
  #failure: Error | undefined;
  #bytes = 0;
  readonly #chunks: Uint8Array[] = [];

  async body(): Promise<Uint8Array> {
    await this.ended;
    if (this.#failure) throw this.#failure;
    return Buffer.concat(this.#chunks);
  }

  /** `events` belong to the handler that serves the subrequest, and are used to cancel it. */
  follow(events: BodyEvents): void {
    this.#cancel = (reason) => events.onAborted(reason);
  }

  request(upstream: Pick<Upstream, "request">, server: UpstreamServer, head: RequestHead): void {
    if (this.#isOver) return;
    const writer = upstream.request(server, head, {
      onResponse: (response) => this.respond(response),
      onData: (bytes) => {
        writer.consume(bytes.length);
        this.write(bytes);
      },
      onEnd: () => this.end(),
      onDrained() {},
      onAborted: (reason) => this.fail(reason),
    });
    this.#cancel = () => writer.abort();
  }

  fail(reason: Error): void {
    if (this.#isOver) return;
    this.#failure = reason;
    this.end();
    this.#head.reject(reason);
    this.#cancel?.(reason);
  }

  respond(head: ResponseHead): void {
    this.#head.resolve(head);
    if (!head.hasBody) this.end();
  }

  write(bytes: Uint8Array): void {
    if ((this.#bytes += bytes.length) > bodyBytesMax) this.fail(new Error("its response is longer than 256 KiB"));
    else this.#chunks.push(Uint8Array.from(bytes));
  }

  end(_trailers?: readonly Header[]): void {
    this.#isOver = true;
    this.#end.resolve();
  }

  abort(): void {
    this.fail(new Error("the response was aborted"));
  }

  inform(): void {}

  consume(): void {}
}
