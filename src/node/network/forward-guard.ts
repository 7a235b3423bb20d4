/**
 * Builds the nf_tables table that keeps a node from being an open router, for one IP family
 * (docs/internals/networking.md#the-forward-guard). Pure.
 *
 * ```
 * prerouting ── new connection to the Service CIDR ──▶ insiders ──▶ routed ──▶ drop
 * forward ───── established, translated, or between pods ──▶ accept
 *    └──▶ insiders ──▶ to a pod: routed ──▶ drop
 * ```
 *
 * `insiders` accepts traffic from pods, and from this host's bridges and tunnels. `routed` accepts other nodes and the
 * `--allow-routing-from` networks. An accept only ends this table, so other firewalls still see the packet.
 */
import { type Cidr, cidrOf, ipFamilyOf, hostCidr } from "#lib/base/index.ts";
import { type Expression, type Link, nft, NftBatch } from "#lib/netlink/index.ts";

export interface ForwardGuard {
  readonly table: string;
  /** Name prefix of the pod and tunnel interfaces. */
  readonly devicePrefix: string;
  readonly clusterCidr: Cidr;
  readonly serviceCidr: Cidr | undefined;
  /** Networks that may route to pods and Services. */
  readonly routedNetworks: readonly Cidr[];
  /** Indexes of the bridges that connect to other machines. */
  readonly lanBridges: readonly number[];
  /** If false, someone else has made the host a router, and only the pod and Service CIDRs are guarded. */
  readonly guardsForwarding: boolean;
}

/**
 * Interface kinds that Docker, Podman, libvirt and VPNs create. Matching by kind also covers interfaces that appear
 * later.
 */
const insideKinds = ["bridge", "tun", "wireguard", "xfrm", "vti", "gre", "ipip"];
/** A bridge with a port of one of these kinds is part of a physical network. A physical NIC has an empty kind. */
const lanPortKinds: ReadonlySet<string> = new Set(["", "bond", "team", "vlan", "dsa"]);
/** libvirt's own rules decide who may reach its routed networks. */
const libvirtPrefix = "virbr";
const loopbackIndex = 1;
/** After connection tracking, and before the Service proxy rejects or translates a packet. */
const preroutingPriority = -150;

const accept = nft.verdict({ type: "accept" });
const drop = nft.verdict({ type: "drop" });
const jump = (chain: string) => nft.verdict({ type: "jump", chain });

/** Creates the table, or replaces its rules in one transaction. Keeps the addresses added by `nodeAddressesBatch`. */
export function forwardGuardBatch(guard: ForwardGuard): NftBatch {
  const { table, devicePrefix, clusterCidr, serviceCidr, routedNetworks, lanBridges, guardsForwarding } = guard;
  const batch = new NftBatch(clusterCidr.family).addTable(table).addChain(table, "nodes");
  const setChain = (name: string, rules: readonly Expression[][], base?: Parameters<NftBatch["addChain"]>[2]) => {
    batch.addChain(table, name, base).flushChain(table, name);
    for (const rule of rules) batch.addRule(table, name, rule);
  };
  const isEstablished = nft.connectionIs("state", nft.ctState.established | nft.ctState.related, 8);
  const fromPod = nft.inNetwork("source", "==", clusterCidr);
  const toPod = nft.inNetwork("destination", "==", clusterCidr);

  setChain("insiders", [
    [...hasIndex("iif", loopbackIndex), accept],
    [...hasPrefix("iifname", devicePrefix), accept],
    ...lanBridges.map((index) => [...hasIndex("iif", index), nft.verdict({ type: "return" })]),
    ...insideKinds.map((kind) => [nft.loadMeta("iifkind", 8), nft.nameMatches(8, kind, { exact: true }), accept]),
  ]);
  setChain("routed", [
    ...routedNetworks.map((network) => [...nft.inNetwork("source", "==", network), accept]),
    [jump("nodes")],
  ]);

  const toService = serviceCidr && nft.inNetwork("destination", "==", serviceCidr);
  const serviceRules = toService
    ? [
        [...toService, ...isEstablished, accept],
        [...toService, jump("insiders")],
        [...toService, jump("routed")],
        [...toService, drop],
      ]
    : [];
  setChain("prerouting", serviceRules, { type: "filter", hook: "prerouting", priority: preroutingPriority });

  const forwardRules = [
    ...(guardsForwarding ? [] : [[...nft.inNetwork("destination", "!=", clusterCidr), accept]]),
    [...isEstablished, accept],
    // A port published by kubun or by other software.
    [...nft.connectionIs("status", nft.ctStatus.dnat, 8), accept],
    [...fromPod, ...toPod, accept],
    // A relay also forwards pod traffic into the tunnel to a node behind NAT.
    [...fromPod, ...hasPrefix("oifname", devicePrefix), accept],
    [jump("insiders")],
    [...toPod, jump("routed")],
    [...hasPrefix("oifname", libvirtPrefix), accept],
    // With br_netfilter, bridged frames pass this hook too.
    ...lanBridges.map((index) => [
      ...hasIndex("iif", index),
      ...hasIndex("oif", index),
      ...nft.inNetwork("destination", "!=", clusterCidr),
      accept,
    ]),
    [nft.counter(), drop],
  ];
  setChain("forward", forwardRules, { type: "filter", hook: "forward", priority: 0 });
  return batch;
}

/** Replaces the addresses of the other nodes. Only the first packet of an inbound connection traverses these rules. */
export function nodeAddressesBatch(
  { table, clusterCidr: { family } }: ForwardGuard,
  addresses: readonly string[],
): NftBatch {
  const batch = new NftBatch(family).flushChain(table, "nodes");
  for (const address of addresses.filter((each) => ipFamilyOf(each) === family)) {
    batch.addRule(table, "nodes", [...nft.inNetwork("source", "==", cidrOf(hostCidr(address))), accept]);
  }
  return batch;
}

/** Returns the indexes of the bridges that are uplinks, or that have a port in a physical network. */
export function lanBridgesOf(links: readonly Link[], uplinks: readonly Link[]): readonly number[] {
  const withLanPort = links.filter(({ kind }) => lanPortKinds.has(kind)).map(({ masterIndex }) => masterIndex);
  const outward = new Set([...withLanPort, ...uplinks.map(({ index }) => index)]);
  return links.filter(({ kind, index }) => kind === "bridge" && outward.has(index)).map(({ index }) => index);
}

const hasIndex = (key: "iif" | "oif", index: number): Expression[] => [
  nft.loadMeta(key, 8),
  nft.compare(8, "==", nft.hostU32(index)),
];

const hasPrefix = (key: "iifname" | "oifname", prefix: string): Expression[] => [
  nft.loadMeta(key, 8),
  nft.nameMatches(8, prefix, { exact: false }),
];
