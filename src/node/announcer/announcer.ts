/**
 * Answers ARP and NDP requests for the load balancer addresses assigned to this node, and takes over the addresses of
 * an announcer node that has gone down. The leader records the assignment in the Service. The state machine is in
 * `address.ts`.
 */
import { announcingNodesOf, keyOf, nodeAddressOf } from "#api/index.ts";
import { type Client, type Informer, resourceReferences } from "#api/client/index.ts";
import type { ComponentProblem } from "#api/problems/index.ts";
import type { Node, Service } from "#api/types/core.v1.ts";
import {
  type Cancel,
  canonicalIp,
  errorMessage,
  ipFamilyOf,
  type IpFamily,
  type Logger,
  type World,
} from "#lib/base/index.ts";
import { type AddressEvent, type AddressState, HostLiveness, nextAddressState } from "./address.ts";
import { gratuitousAnnouncement, neighborReplyTo, type NeighborPacket, neighborProbeFor } from "./packets.ts";

/** Sends and receives ARP or NDP packets on one network interface. */
export interface NeighborDevice {
  readonly hardwareAddress: Uint8Array;
  /** Subscribes to requests for the address. Returns a function that unsubscribes. */
  listenFor(address: string): () => void;
  /** Sends to the hardware address `to`, or to all hosts if it is omitted. */
  send(packet: NeighborPacket, to?: Uint8Array): void;
  /** Returns the packets received since the last call. During a flood, returns only the oldest. */
  receive(): readonly NeighborPacket[];
  close(): void;
}

export interface AnnouncerOptions {
  readonly world: World;
  /** Shared with other components, and already started. */
  readonly services: Informer<Service>;
  readonly nodes: Informer<Node>;
  readonly client: Client;
  readonly nodeName: string;
  /** Returns the name of the interface through which clients reach the address, if any. */
  readonly deviceFor: (address: string) => string | undefined;
  readonly isOffLink?: (address: string) => boolean;
  readonly openDevice: (name: string, family: IpFamily) => NeighborDevice;
}

export interface Announcer {
  /** One problem for each Service whose address cannot be announced. */
  readonly problems: readonly ComponentProblem[];
  stop(): void;
}

interface Address {
  /** Service key. If several Services share the address, only one is tracked. */
  service: string;
  readonly deviceKey: string;
  readonly stopListening: () => void;
  /** Name of the announcer node. */
  announcer: string;
  state: AddressState;
  /** Announcements still to be sent. They are repeated because some neighbors miss the first ones. */
  repeats: number;
}

/** Interval at which incoming requests are read and answered. */
const answerMs = 50;
/** Interval between liveness probes. A host counts as down after four unanswered probes (`address.ts`). */
const probeIntervalMs = 250;
const repeatMs = 1000;
const repeats = 5;

export function startAnnouncer(options: AnnouncerOptions): Announcer {
  return new NodeAnnouncer(options);
}

class NodeAnnouncer implements Announcer {
  readonly #options: AnnouncerOptions;
  readonly #log: Logger;
  readonly #addresses = new Map<string, Address>();
  /** Open devices, keyed by interface name and IP family. */
  readonly #devices = new Map<string, NeighborDevice>();
  /** Liveness of the nodes for which this node is the deputy, keyed by node IP. */
  readonly #machines = new Map<string, HostLiveness>();
  /** By this node's address and a device. */
  readonly #isOnLink = new Map<string, boolean>();
  /** Failure messages of the Services whose address could not be announced, by Service key. */
  readonly #failed = new Map<string, string>();
  readonly #unsubscribe: () => void;
  readonly #timers = new Map<() => void, Cancel>();

  constructor(options: AnnouncerOptions) {
    this.#options = options;
    this.#log = options.world.log.with({ component: "announcer" });
    this.#unsubscribe = options.services.subscribe(({ type, object }) =>
      this.#follow(object, type === "deleted" ? [] : ipsOf(object)),
    );
  }

  get problems(): readonly ComponentProblem[] {
    const failed = Array.from(
      this.#failed.values(),
      (detail) => ({ code: "LoadBalancerNotAnnounced", detail }) as const,
    );
    const unheard = [...this.#addresses]
      .filter(([ip, { state }]) => state.role === "announcer" && this.#options.isOffLink?.(ip))
      .map(
        ([ip, { service }]) => ({ code: "LoadBalancerOutsideSubnet", detail: `Service ${service} has ${ip}` }) as const,
      );
    return [...failed, ...unheard];
  }

  stop(): void {
    this.#unsubscribe();
    for (const cancel of this.#timers.values()) cancel();
    for (const { stopListening } of this.#addresses.values()) stopListening();
    for (const device of this.#devices.values()) device.close();
  }

  /** `ips` contains at most one address per IP family. */
  #follow(service: Service, ips: readonly string[]): void {
    const key = keyOf(service);
    const { nodeName } = this.#options;
    const announcers = announcingNodesOf(service);
    const wanted = announcers.includes(nodeName) ? ips : [];
    for (const [present, address] of this.#addresses) {
      if (address.service !== key || wanted.includes(present)) continue;
      const heir = ips.includes(present) ? undefined : this.#otherServiceAt(present, key);
      if (heir === undefined) this.#end(present);
      else address.service = keyOf(heir);
    }
    const [announcer = ""] = announcers;
    for (const ip of wanted) {
      try {
        const address = this.#addresses.get(ip) ?? this.#begin(key, ip, announcer);
        address.announcer = announcer;
        this.#happened(ip, { type: "assigned", role: announcer === nodeName ? "announcer" : "deputy" });
      } catch (error) {
        this.#log.warn("failed to announce a load balancer address", { address: ip, service: key, error });
        this.#end(ip);
        this.#failed.set(key, `The address ${ip} of Service ${key} cannot be announced: ${errorMessage(error)}`);
        this.#repeatedly(repeatMs, this.#tryAgain);
      }
    }
  }

  #otherServiceAt(ip: string, key: string): Service | undefined {
    const { services, nodeName } = this.#options;
    return [...services.list()].find(
      (each) => keyOf(each) !== key && announcingNodesOf(each).includes(nodeName) && ipsOf(each).includes(ip),
    );
  }

  #begin(service: string, ip: string, announcer: string): Address {
    const { deviceFor, openDevice } = this.#options;
    const name = deviceFor(ip);
    if (name === undefined) throw new Error("no network interface has a route to it");
    const deviceKey = `${name} ${ipFamilyOf(ip)}`;
    if (!this.#devices.has(deviceKey)) this.#devices.set(deviceKey, openDevice(name, ipFamilyOf(ip)));
    const stopListening = this.#devices.get(deviceKey)!.listenFor(ip);
    const state: AddressState = { role: "deputy", isAnswering: false };
    const address: Address = { service, deviceKey, stopListening, announcer, state, repeats: 0 };
    this.#addresses.set(ip, address);
    this.#repeatedly(answerMs, this.#answer);
    this.#repeatedly(probeIntervalMs, this.#askMachines);
    this.#repeatedly(repeatMs, this.#repeat);
    return address;
  }

  #end(ip: string): void {
    const { deviceKey = "", stopListening } = this.#addresses.get(ip) ?? {};
    stopListening?.();
    this.#addresses.delete(ip);
    if ([...this.#addresses.values()].some((each) => each.deviceKey === deviceKey)) return;
    this.#devices.get(deviceKey)?.close();
    this.#devices.delete(deviceKey);
  }

  /** Applies an event to the state machine. `claimant` is the hardware address of a host with a conflicting claim. */
  #happened(ip: string, event: AddressEvent, claimant?: Uint8Array): void {
    const address = this.#addresses.get(ip)!;
    const { state, action } = nextAddressState(address.state, event);
    address.state = state;
    if (action === undefined) return;
    const { service } = address;
    this.#log.info("load balancer address changed state", { address: ip, service, event: event.type, action });
    if (action === "ask") void this.#ask(address);
    if (action === "return" && claimant)
      this.#devices.get(address.deviceKey)!.send(gratuitousAnnouncement(ip, claimant));
    if (action === "announce") {
      address.repeats = repeats;
      this.#announce(ip, address);
    }
  }

  #announce(ip: string, address: Address): void {
    const device = this.#devices.get(address.deviceKey)!;
    address.repeats--;
    device.send(gratuitousAnnouncement(ip, device.hardwareAddress));
  }

  readonly #answer = (): void => {
    for (const device of this.#devices.values()) {
      for (const packet of device.receive()) this.#received(packet, device);
    }
  };

  #received(packet: NeighborPacket, device: NeighborDevice): void {
    const { sender, target, operation } = packet;
    this.#machines.get(sender.address)?.heard(sender.hardwareAddress);
    const isOwn = sender.hardwareAddress.every((byte, index) => byte === device.hardwareAddress[index]);
    if (this.#addresses.has(sender.address) && !isOwn) {
      this.#happened(sender.address, { type: "claimed by another machine" }, sender.hardwareAddress);
    } else if (operation === "request" && this.#addresses.get(target.address)?.state.isAnswering) {
      device.send(neighborReplyTo(packet, device.hardwareAddress), sender.hardwareAddress);
    }
  }

  /** Probes the announcers for which this node is the deputy. */
  readonly #askMachines = (): void => {
    this.#answer();
    const asked = new Set<string>();
    for (const [ip, { announcer, deviceKey, state }] of this.#addresses) {
      const device = this.#devices.get(deviceKey)!;
      const machine = internalIpOf(this.#options.nodes.get(announcer), ipFamilyOf(ip));
      if (state.role !== "deputy" || machine === undefined) continue;
      // The announcer may have recovered, and would not otherwise notice that its deputy took over.
      if (state.isAnswering) device.send(neighborProbeFor(ip, device.hardwareAddress));
      const watch = this.#machines.get(machine) ?? new HostLiveness();
      this.#machines.set(machine, watch);
      if (watch.isSilent) this.#happened(ip, { type: "announcer is silent" });
      if (asked.has(machine)) continue;
      asked.add(machine);
      watch.asked();
      // A machine that is checking its address at boot would take a probe without a sender for a conflict (RFC 5227 §2.1.1).
      const { nodes, nodeName, deviceFor } = this.#options;
      const own = internalIpOf(nodes.get(nodeName), ipFamilyOf(ip));
      const isOnLink = this.#isOnLink.getOrInsertComputed(
        `${own} ${deviceKey}`,
        () => own !== undefined && deviceFor(own) === deviceFor(ip),
      );
      const from = isOnLink ? own : undefined;
      device.send(neighborProbeFor(machine, device.hardwareAddress, from), watch.hardwareAddress);
    }
    for (const machine of this.#machines.keys()) if (!asked.has(machine)) this.#machines.delete(machine);
  };

  readonly #repeat = (): void => {
    for (const [ip, address] of this.#addresses) {
      const { role, isAnswering } = address.state;
      if (role === "announcer" && !isAnswering) void this.#ask(address);
      else if (isAnswering && address.repeats > 0) this.#announce(ip, address);
    }
  };

  /**
   * Reads the Service from the API server, because the informer may be stale. If the read fails, this node continues
   * not to answer for the address.
   */
  async #ask({ service }: Address): Promise<void> {
    const [namespace = "", name = ""] = service.split("/");
    try {
      const fieldSelector = `metadata.name=${name}`;
      const { items } = await this.#options.client.list(resourceReferences.services, { namespace, fieldSelector });
      for (const each of items) this.#follow(each, ipsOf(each));
    } catch (error) {
      this.#log.debug("failed to confirm the owner of a load balancer address that another host claims", {
        service,
        error,
      });
    }
  }

  /** Runs `action` periodically until there are no addresses and no failures left. */
  #repeatedly(periodMs: number, action: () => void): void {
    if (this.#timers.has(action)) return;
    const run = (): void => {
      this.#timers.delete(action);
      if (this.#addresses.size === 0 && this.#failed.size === 0) return;
      this.#timers.set(action, this.#options.world.clock.after(periodMs, run));
      try {
        action();
      } catch (error) {
        this.#log.warn("failed to use a network interface", { error });
        this.#reopen();
      }
    };
    this.#timers.set(action, this.#options.world.clock.after(periodMs, run));
  }

  /** Reopens all devices after an error, because an interface may have been replaced. */
  #reopen(): void {
    for (const [ip, { service }] of [...this.#addresses]) {
      this.#end(ip);
      this.#failed.set(service, `The network interface for address ${ip} failed and is being reopened`);
    }
    this.#repeatedly(repeatMs, this.#tryAgain);
  }

  readonly #tryAgain = (): void => {
    const keys = [...this.#failed.keys()];
    this.#failed.clear();
    for (const key of keys) {
      const service = this.#options.services.get(key);
      if (service) this.#follow(service, ipsOf(service));
    }
  };
}

/** An entry with ports is a node's own address, and a Service's owner can write the annotation that names announcers. */
const ipsOf = ({ status }: Service): readonly string[] =>
  (status?.loadBalancer?.ingress ?? [])
    .slice(0, 2)
    .flatMap(({ ip = "", ports }) => (ports ? [] : (canonicalIp(ip) ?? [])));

const internalIpOf = (node: Node | undefined, family: IpFamily): string | undefined =>
  node && nodeAddressOf(node, "InternalIP", family);
