/** Keeps the copies of one IP family's firewall rules for published ports up to date. */
import type { HostFirewall } from "#lib/firewall/index.ts";
import { type Cidr, cidrOf, type Diagnosis, errorMessage, hostCidr } from "#lib/base/index.ts";
import { nft, NftBatch, NftSocket } from "#lib/netlink/index.ts";
import { firewallsOf, legacyFirewallOf, listBlockingFirewalls } from "./host-firewalls.ts";
import { mirrorPrefix, mirrorPriority, type PortRange, portsOfFamily, type PublishedPort } from "./input-mirror.ts";
import { mirrorTableOf } from "./nftables.ts";

/** Stands in for a copy that is not made yet, or that cannot be made. */
const closingTable = `${mirrorPrefix}-closed`;
/** An empty table that exists while ports are published and filtered, so that any process can tell after a reboot. */
const appliedTable = `${mirrorPrefix}-applied`;
const rangesMax = 200;

export class PublishedPortFilter {
  /** Undefined unless a firewall denies by default. */
  firewall: HostFirewall | undefined;
  readonly #clusterCidr: Cidr;
  #settled: string | undefined;
  /** The ports that the copies cover. Undefined unless a firewall denies by default. */
  #covered: ReadonlySet<string> | undefined;

  constructor(clusterCidr: Cidr) {
    this.#clusterCidr = clusterCidr;
  }

  /** Without ports, it removes all copies. Calls must not overlap. */
  async apply(given: readonly PublishedPort[]): Promise<readonly Diagnosis<"HostNetworkConflict">[]> {
    const clusterCidr = this.#clusterCidr;
    const { family } = clusterCidr;
    const unique = [
      ...new Set(portsOfFamily({ clusterCidr, ports: given }).map((each) => JSON.stringify(each))),
    ].sort();
    const ports = unique.map((each) => JSON.parse(each) as PublishedPort);
    using socket = new NftSocket(family);
    const state = `${socket.generation()} ${unique.join()}`;
    if (state === this.#settled && legacyFirewallOf(family).length === 0) return [];
    // The Service proxy opens a new port much sooner than another program can copy the rules.
    const added = ports.filter((_, index) => this.#covered?.has(unique[index]!) === false);
    if (added.length > 0) socket.commit(this.#close(new NftBatch(family), "added", added));
    const problems: Diagnosis<"HostNetworkConflict">[] = [];
    const named: PortRange[][] = [];
    for (const firewall of firewallsOf(family)) {
      try {
        const ranges = await firewall.mirrorInput({ clusterCidr, ports });
        if (ranges) named.push(ranges.slice(0, rangesMax));
      } catch (error) {
        if (ports.length === 0) continue;
        const detail = `published ports are closed, because the rules of ${firewall.name} cannot be applied to them: ${errorMessage(error)}`;
        problems.push({
          code: "HostNetworkConflict",
          detail,
          remedy: "Install the nftables package, or change that rule.",
        });
      }
    }
    const batch = new NftBatch(family);
    if (socket.table(closingTable)) batch.deleteTable(closingTable);
    if (problems.length > 0) this.#close(batch, "failed", ports);
    if (ports.length > 0 && !socket.table(appliedTable)) batch.addTable(appliedTable);
    if (ports.length === 0 && socket.table(appliedTable)) batch.deleteTable(appliedTable);
    socket.commit(batch);
    this.#removeOrphans();
    const firewalls = named.length > 0 ? await listBlockingFirewalls(family) : [];
    this.firewall = firewalls.length > 0 ? { family, firewalls, named } : undefined;
    this.#covered = named.length > 0 && problems.length === 0 ? new Set(unique) : undefined;
    this.#settled = problems.length === 0 ? state : undefined;
    return problems;
  }

  /** Unless the kernel has the result of an `apply`, closes the ports until the next one, in any process. */
  closeUntilApplied(caller: "proxy" | "kubelet", given: readonly PublishedPort[]): void {
    const { family } = this.#clusterCidr;
    const ports = portsOfFamily({ clusterCidr: this.#clusterCidr, ports: given });
    if (ports.length === 0) return;
    using socket = new NftSocket(family);
    if (!socket.table(appliedTable)) socket.commit(this.#close(new NftBatch(family), caller, ports));
  }

  #close(batch: NftBatch, chain: string, ports: readonly PublishedPort[]): NftBatch {
    const { first } = nft.registers;
    batch
      .addTable(closingTable)
      .addChain(closingTable, chain, { type: "filter", hook: "prerouting", priority: mirrorPriority })
      .flushChain(closingTable, chain);
    for (const { protocol, number, address } of ports)
      batch.addRule(closingTable, chain, [
        ...nft.connectionIs("state", nft.ctState.new, first),
        ...nft.inNetwork("source", "!=", this.#clusterCidr),
        ...nft.isLocalAddress("source", "!=", first),
        ...(address
          ? nft.inNetwork("destination", "==", cidrOf(hostCidr(address)))
          : nft.isLocalAddress("destination", "==", first)),
        ...nft.isForPort(protocol as "tcp", number, first),
        nft.verdict({ type: "drop" }),
      ]);
    return batch;
  }

  /** Deletes the copies of tables that are gone, or that have no base chain any more. */
  #removeOrphans(): void {
    const { family } = this.#clusterCidr;
    for (const tableFamily of [family, "inet"] as const) {
      using socket = new NftSocket(tableFamily);
      const wanted = socket
        .chains()
        .flatMap(({ table, hook }) => (hook === undefined ? [] : mirrorTableOf(family, table)));
      const batch = new NftBatch(family, tableFamily);
      for (const table of socket.tables())
        if (table.startsWith(mirrorTableOf(family, "")) && !wanted.includes(table)) batch.deleteTable(table);
      socket.commit(batch);
    }
  }
}
