/**
 * Serves the metrics ports of the node's other components. A port is open only while a Service selects it, and every
 * request needs a bearer token (docs/internals/diagnostics.md#metrics-ports).
 */
import { type Client, createWorkQueue, type Informer, resourceReferences, type WorkQueue } from "#api/client/index.ts";
import {
  formatMetricsPorts,
  type MetricsComponent,
  metricsComponents,
  metricsPortsAnnotation,
  scrapeTargetOf,
} from "#api/kubun/index.ts";
import type { ComponentProblem } from "#api/problems/index.ts";
import type { Node, Service } from "#api/types/core.v1.ts";
import { errorMessage, type World } from "#lib/base/index.ts";
import { type RequestServer, serveRequests } from "#lib/http/io.ts";
import { prometheusContentType } from "#lib/metrics/index.ts";
import type { KeyPair } from "#lib/pki/index.ts";
import { createKubeletAuth, type KubeletAuth } from "./access/kubelet-auth.ts";
import { DelegatedAuth } from "./access/reviews.ts";
import { RequestError } from "./request-error.ts";

export interface MetricsPortsOptions {
  readonly world: World;
  /** Authenticates as the node. */
  readonly client: Client;
  readonly nodeName: string;
  readonly services: Informer<Service>;
  readonly nodes: Informer<Node>;
  /** The components that run on this node. */
  readonly components: readonly MetricsComponent[];
  /** Returns a component's metrics in the Prometheus text format. */
  readonly read: (component: MetricsComponent) => Promise<string>;
  /** The node's address in the pod network. */
  readonly address: string;
  readonly tls: KeyPair;
  readonly network: {
    hasHostPort(port: number): boolean;
    admitToGateway(ports: readonly number[]): void;
  };
}

const headBytesMax = 32 * 1024;
const heldBytesMax = 16 * 1024 * 1024;

export class MetricsPorts {
  readonly #options: MetricsPortsOptions;
  readonly #gate: KubeletAuth;
  readonly #queue: WorkQueue;
  readonly #subscriptions = new DisposableStack();
  readonly #servers = new Map<MetricsComponent, RequestServer>();
  #tls: KeyPair;
  #problems: readonly ComponentProblem[] = [];

  constructor(options: MetricsPortsOptions) {
    const { world, nodeName, services, nodes } = options;
    this.#options = options;
    this.#tls = options.tls;
    this.#gate = createKubeletAuth(new DelegatedAuth(options), world);
    this.#queue = createWorkQueue({ world, name: "metrics-ports", reconcile: () => this.#reconcile() });
    const wake = () => this.#queue.add(nodeName);
    void services.synced.then(wake);
    this.#subscriptions.defer(
      services.subscribe(({ object }) => {
        if (object.metadata.namespace === "kube-system") wake();
      }),
    );
    this.#subscriptions.defer(
      nodes.subscribe(({ object }) => {
        if (object.metadata.name === nodeName && annotationOf(object) !== this.#describePorts()) wake();
      }),
    );
  }

  /** Reports why requested metrics ports are not available. */
  get problems(): readonly ComponentProblem[] {
    return this.#problems;
  }

  /** New connections use this certificate. */
  reload(tls: KeyPair): void {
    this.#tls = tls;
    for (const [component, server] of this.#servers) {
      if (metricsComponents[component].hasTls) server.reload(materialOf(tls));
    }
  }

  /**
   * Leaves the Node's metrics ports annotation in place, so that monitoring reports the components as down. Does not
   * wait for a write in flight.
   */
  async stop(): Promise<void> {
    this.#subscriptions.dispose();
    void this.#queue.stop();
    await Promise.all(Array.from(this.#servers.values(), (server) => server.close()));
  }

  async #reconcile(): Promise<void> {
    if (!this.#options.services.hasSynced) return;
    try {
      this.#followServices();
      await this.#publish();
      this.#problems = [];
    } catch (error) {
      const remedy = "Fix the cause. The node retries within a minute.";
      const detail = `Monitoring cannot find the metrics of this node's components: ${errorMessage(error)}`;
      this.#problems = [{ code: "NodeAgentDegraded", detail, remedy }];
      throw error;
    }
  }

  #followServices(): void {
    const { services, components, network } = this.#options;
    const wanted = new Set(Array.from(services.list(), (service) => scrapeTargetOf(service)?.component));
    for (const component of components) {
      if (wanted.has(component)) {
        this.#servers.getOrInsertComputed(component, () => this.#open(component));
      } else {
        void this.#servers.get(component)?.close();
        this.#servers.delete(component);
      }
    }
    network.admitToGateway(Array.from(this.#servers.values(), ({ port }) => port));
  }

  async #publish(): Promise<void> {
    const { client, nodeName: name, nodes } = this.#options;
    const node = nodes.get(name);
    const ports = this.#describePorts();
    if (node === undefined || annotationOf(node) === ports) return;
    const patch = { metadata: { annotations: { [metricsPortsAnnotation]: ports || null } } };
    await client.patch(resourceReferences.nodes, { name }, patch, { type: "merge" });
  }

  #describePorts(): string {
    const { address } = this.#options;
    return formatMetricsPorts(Array.from(this.#servers, ([component, { port }]) => ({ component, address, port })));
  }

  /**
   * Falls back to any free port if the usual port is in use. A pod with the same host port would otherwise receive the
   * scrape requests and their bearer tokens.
   */
  #open(component: MetricsComponent): RequestServer {
    const { network } = this.#options;
    const usual = metricsComponents[component].port;
    try {
      if (!network.hasHostPort(usual)) return this.#listen(component, usual);
    } catch (error) {
      if ((error as { code?: string }).code !== "EADDRINUSE") throw error;
    }
    const server = this.#listen(component, 0);
    if (!network.hasHostPort(server.port)) return server;
    void server.close();
    throw new Error(`a pod uses the host port ${server.port}`);
  }

  #listen(component: MetricsComponent, port: number): RequestServer {
    const { world, address } = this.#options;
    return serveRequests({
      hostname: address,
      port,
      tls: metricsComponents[component].hasTls ? materialOf(this.#tls) : undefined,
      clock: world.clock,
      log: world.log,
      headBytesMax,
      heldBytesMax,
      onClient: (client) => async (request) => {
        const response = await this.#respond(component, request);
        if (response.ok) client.trust();
        return response;
      },
    });
  }

  async #respond(component: MetricsComponent, request: Request): Promise<Response> {
    try {
      await this.#gate.checkPath(request, "/metrics");
      if (new URL(request.url).pathname !== "/metrics") throw new RequestError(404, "404 page not found");
      return new Response(await this.#options.read(component), { headers: { "Content-Type": prometheusContentType } });
    } catch (error) {
      return new Response(`${errorMessage(error)}\n`, { status: error instanceof RequestError ? error.status : 503 });
    }
  }
}

const annotationOf = ({ metadata }: Node): string => metadata.annotations?.[metricsPortsAnnotation] ?? "";

const materialOf = ({ certificate, key }: KeyPair) => ({ cert: certificate, key });
