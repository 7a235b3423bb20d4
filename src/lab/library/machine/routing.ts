/** A node's DNS, Service proxy and HTTP proxy. An in-memory table replaces the kernel's rules. */
import { createInformerSet, type Informer, resourceReferences, type Transport } from "#api/client/index.ts";
import { systemUser } from "#api/kubun/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import { isIp } from "#lib/base/index.ts";
import { createClusterDnsZone, type ClusterDnsZone, recordTypes, resolveName } from "#node/dns/index.ts";
import { createProxy, type Dataplane, EndpointPicker, type Frontend } from "#node/proxy/index.ts";
import type { BootContext } from "./boot.ts";
import { NetworkError } from "./network.ts";
import type { NodeListener, PortHandler } from "./composition.ts";
import { simulatedNetworkSettings } from "./context.ts";

interface Rule {
  readonly frontend: Frontend;
  readonly chooser: EndpointPicker;
}

/** Maximum length of a chain of ExternalName Services. */
const aliasesMax = 8;

export class NodeRouting {
  readonly nodes: Informer<Node>;
  readonly #boot: BootContext;
  readonly #listeners: readonly NodeListener[];
  readonly #rules = new Map<string, Rule>();
  readonly #start: (listener: NodeListener) => Promise<PortHandler>;
  readonly #started = new Map<NodeListener, Promise<PortHandler>>();
  readonly #zone: ClusterDnsZone;

  constructor(boot: BootContext, listeners: readonly NodeListener[]) {
    const { world, machine, clientFor, surroundings } = boot;
    const { dnsAddress: address, clusterDomain: domain } = simulatedNetworkSettings;
    this.#boot = boot;
    this.#listeners = listeners;
    const client = clientFor({ user: systemUser("system:kube-proxy"), userAgent: "kube-proxy" });
    const informers = createInformerSet({ world, client });
    this.#start = (listener) => listener.start(boot, client, informers);
    this.nodes = informers.informer(resourceReferences.nodes);
    const services = informers.informer(resourceReferences.services);
    const endpointSlices = informers.informer(resourceReferences.endpointSlices);
    this.#zone = createClusterDnsZone({ clock: world.clock, services, endpointSlices, domain, address, networks: [] });
    createProxy({
      world,
      services,
      endpointSlices,
      nodeName: machine.name,
      dataplanes: [this.#dataplane()],
      servedAddresses: [address],
      reserved: { nodes: this.nodes, ports: [simulatedNetworkSettings.apiPort, simulatedNetworkSettings.kubeletPort] },
    }).start();
    informers
      .informer(resourceReferences.networkPolicies)
      .subscribe(() =>
        surroundings.warn("NetworkPolicies are stored, but the simulated network does not enforce them."),
      );
  }

  /** Resolves `host` to an address, using the given search domains. */
  resolve(host: string, searches: readonly string[], depth = 0): string | undefined {
    if (isIp(host)) return host;
    const names = host.endsWith(".") ? [host.slice(0, -1)] : [...searches.map((each) => `${host}.${each}`), host];
    for (const name of names) {
      const found = resolveName({ name, type: recordTypes.A }, this.#zone);
      if (found.type === "alias" && depth < aliasesMax) return this.resolve(found.target, [], depth + 1);
      const record = found.type === "answer" ? found.answers[0] : undefined;
      if (record?.type === "A") return record.address;
    }
    return undefined;
  }

  /** Opens a connection from the address `client` on this node. Throws NetworkError. */
  connect(client: string, address: string, port: number): Transport {
    const { machine, network } = this.#boot;
    const rule = this.#rules.get(`${address}/TCP/${port}`) ?? this.#rules.get(`${address}/ALL/0`);
    return rule ? this.#follow(rule, client, port) : network.connect(machine, address, port);
  }

  /** Returns the handler for a port on the node itself: a node port, a load balancer, or the HTTP proxy. */
  listenerAt(port: number): Transport | undefined {
    const rule = this.#rules.get(`${this.#boot.machine.address}/TCP/${port}`) ?? this.#rules.get(`/TCP/${port}`);
    if (rule) return async (request) => this.#follow(rule, undefined, port)(request);
    const listener = this.#listeners.find(({ ports }) => ports.includes(port));
    if (listener === undefined) return undefined;
    return async (request) => (await this.#started.getOrInsertComputed(listener, this.#start))(request, port);
  }

  /** Picks an endpoint and connects to it. `client` is undefined for traffic from outside the node. */
  #follow({ frontend, chooser }: Rule, client: string | undefined, port: number): Transport {
    const { world, machine, network } = this.#boot;
    const endpoint = chooser.choose({
      target: (client && frontend.internalTarget) || frontend.target,
      affinitySeconds: frontend.affinitySeconds,
      client: client ?? "",
      nowMs: world.clock.monotonicMs(),
      chance: world.random.float(),
    });
    if (endpoint) return network.connect(machine, endpoint.address, endpoint.port || port);
    throw new NetworkError(`connection refused: the Service ${frontend.servicePort} has no ready endpoint`);
  }

  #dataplane(): Dataplane {
    const rules = this.#rules;
    const set = (frontend: Frontend) =>
      rules.set(frontend.key, { frontend, chooser: rules.get(frontend.key)?.chooser ?? new EndpointPicker() });
    return {
      name: "userspace",
      family: "IPv4",
      description: "Services are simulated.",
      async replace(frontends) {
        rules.clear();
        for (const frontend of frontends) set(frontend);
      },
      async update(changes) {
        for (const { before, after } of changes) {
          if (after) set(after);
          else rules.delete(before!.key);
        }
      },
      isIntact: async () => true,
      close: () => undefined,
      destroy: async () => rules.clear(),
    };
  }
}

export const portFromUrl = ({ port, protocol }: URL): number => Number(port || (protocol === "https:" ? 443 : 80));
