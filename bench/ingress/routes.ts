/** Creates one route for each host, and measures what a change to one of them costs. */
import { type Client, type ResourceReference, resourceReferences as resources } from "#api/client/index.ts";
import type { KubeObject } from "#api/index.ts";
import { gatewayResources } from "#features/ingress/api/index.ts";
import { quantile } from "#lab/bench/statistics.ts";
import { eventually } from "#test/support/eventually.ts";
import { cpuSeconds } from "../support/agent.ts";

interface RoutesOptions {
  /** The first host has the certificate `tls`. */
  readonly hosts: readonly string[];
  readonly backend: { readonly address: string; readonly port: number };
  readonly tls: Readonly<Record<string, string>>;
  readonly agentPid: number;
}

const namespace = "default";
const changeCount = 20;
/** Long enough that the controllers cannot batch two changes. */
const changeIntervalMs = 500;
const patienceMs = 300_000;
const writers = 16;

const kinds = {
  HTTPRoute: {
    resource: gatewayResources.httpRoutes,
    spec: (host: string, value: string) => ({
      parentRefs: [{ name: "public" }],
      hostnames: [host],
      rules: [{ matches: [{ path: { value } }], backendRefs: [{ name: "web", port: 80 }] }],
    }),
  },
  Ingress: {
    resource: resources.ingresses,
    spec: (host: string, path: string) => {
      const backend = { service: { name: "web", port: { number: 80 } } };
      return { rules: [{ host, http: { paths: [{ path, pathType: "Prefix", backend }] } }] };
    },
  },
};
type Kind = keyof typeof kinds;

export class BenchRoutes {
  readonly #client: Client;
  readonly #options: RoutesOptions;
  readonly #prepared: Promise<void>;

  constructor(client: Client, options: RoutesOptions) {
    this.#client = client;
    this.#options = options;
    this.#prepared = this.#prepare();
  }

  /** Creates the routes and leaves them in place. The CPU time is that of all the agent's processes, minus idle time. */
  async measureChanges(kind: Kind) {
    console.error(`changing one ${kind}`);
    const { hosts, agentPid } = this.#options;
    const { resource, spec } = kinds[kind];
    await this.#prepared;
    for (let start = 0; start < hosts.length; start += writers)
      await Promise.all(
        hosts.slice(start, start + writers).map((each) => this.#create(resource, each, { spec: spec(each, "/") })),
      );
    const host = hosts.at(-1)!;
    await eventually("the last route", () => isServed(host), patienceMs, 100);
    const idleShare = await this.#untilIdle();
    const start = { ms: performance.now(), cpuSeconds: cpuSeconds(agentPid) };
    const timesMs = [];
    for (let change = 1; change <= changeCount; change++) {
      const isOpen = change % 2 === 0;
      const patch = { spec: spec(host, isOpen ? "/" : "/other") };
      await this.#client.patch<KubeObject>(resource, { namespace, name: host }, patch, { type: "merge" });
      const writtenMs = performance.now();
      await eventually("the change", async () => (await isServed(host)) === isOpen, patienceMs, 2);
      timesMs.push(performance.now() - writtenMs);
      await Bun.sleep(changeIntervalMs);
    }
    const cpuMs = (cpuSeconds(agentPid) - start.cpuSeconds) * 1000 - idleShare * (performance.now() - start.ms);
    return { kind, cpuMs: Math.round(cpuMs / changeCount), effectiveP50Ms: Math.round(quantile(timesMs, 0.5)) };
  }

  async deleteAll(kind: Kind): Promise<void> {
    for (const name of this.#options.hosts)
      await this.#client.delete<KubeObject>(kinds[kind].resource, { namespace, name });
    await this.#client.delete(gatewayResources.gateways, { namespace, name: "public" });
  }

  async #prepare(): Promise<void> {
    const { hosts, backend, tls } = this.#options;
    const listeners = [{ name: "http", port: 80, protocol: "HTTP" }];
    await eventually("the Gateway API", () =>
      this.#create(gatewayResources.gateways, "public", { spec: { gatewayClassName: "kubun", listeners } }),
    );
    await this.#create(resources.services, "web", { spec: { ports: [{ port: 80 }] } });
    await this.#client.create(resources.endpointSlices, {
      metadata: { namespace, name: "web", labels: { "kubernetes.io/service-name": "web" } },
      addressType: "IPv4",
      ports: [{ name: "", port: backend.port }],
      endpoints: [{ addresses: [backend.address] }],
    });
    await this.#create(resources.secrets, "tls", { type: "kubernetes.io/tls", stringData: tls });
    // An Ingress of its own supplies the certificate, so that the measured route is not redirected to HTTPS.
    await this.#create(resources.ingresses, "tls", {
      spec: { ...kinds.Ingress.spec(hosts[0]!, "/unused"), tls: [{ hosts: [hosts[0]], secretName: "tls" }] },
    });
  }

  #create(resource: ResourceReference<KubeObject>, name: string, body: object): Promise<KubeObject> {
    return this.#client.create(resource, { metadata: { namespace, name }, ...body });
  }

  /** Returns the share of a core that the idle agent uses. */
  #untilIdle(): Promise<number> {
    const { agentPid } = this.#options;
    const sample = async () => {
      const before = cpuSeconds(agentPid);
      await Bun.sleep(5_000);
      const share = (cpuSeconds(agentPid) - before) / 5;
      return share < 0.025 && { share };
    };
    return eventually("an idle node", sample, patienceMs).then(({ share }) => share);
  }
}

async function isServed(host: string): Promise<boolean> {
  const response = await fetch("http://127.0.0.1/", { headers: { host } }).catch(() => undefined);
  await response?.bytes();
  return response?.ok ?? false;
}
