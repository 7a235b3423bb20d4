/**
 * Builds the nf_tables batches for NetworkPolicies. Each IP family has its own table.
 *
 * ```
 * forward ── client ──@egress──▶ the pod's chain ── a rule matches ──▶ return
 *    │                                           └─ none ──▶ refuse ── from a node, or hairpin ──▶ return
 *    │                                                              └─▶ drop
 *    └────── server ──@ingress──▶ the pod's chain ── …
 * input ──── client ──@egress──▶ …   (from a pod to this node; DNS is exempt)
 * ```
 *
 * Client and server come from the conntrack entry, after all NAT. Replies on an allowed connection therefore pass, and
 * a connection that is no longer allowed stops in both directions. Untracked packets are looked up by their own
 * addresses, and match no rule.
 */
import { dnsServerPort } from "#api/kubun/index.ts";
import { ipAddressToBytes, concatBytes, ipBytes, type IpFamily } from "#lib/base/index.ts";
import { type NftElement, type Expression, type KeyType, nft, NftBatch } from "#lib/netlink/index.ts";
import { type Direction, directions, type SetDefinition } from "./allow-rules.ts";
import {
  type SetElement,
  type NamedSet,
  nodesSet,
  type PlannedChain,
  type PlannedSet,
  type RuleChange,
} from "./planner.ts";
import { protocolNumbers } from "./protocol.ts";
import type { Ranges } from "./ranges.ts";

const names = { self: "self", nameServers: "name-servers", refuse: "refuse", untracked: "untracked" } as const;
const dnsPorts = [53, dnsServerPort];
/** The first register of every lookup. */
const first = 8;

type End = "client" | "server";

export class PolicyRules {
  readonly table: string;
  readonly #family: IpFamily;
  readonly #keys: Readonly<Record<SetDefinition["type"], readonly KeyType[]>>;
  /** The first register after a loaded address. */
  readonly #next: number;

  constructor(table: string, family: IpFamily) {
    this.table = table;
    this.#family = family;
    this.#next = first + nft.addressRegisters(family);
    this.#keys = {
      pods: ["address"],
      // Interval sets need a key with two parts.
      blocks: ["address", "protocol"],
      namedPorts: ["address", "protocol", "port"],
      ports: ["protocol", "port"],
    };
  }

  /** Creates the table. Pods can always reach the DNS server at `dnsAddress` on this node. */
  create(dnsAddress: string | undefined): NftBatch {
    const { table } = this;
    const batch = this.#batch().addTable(table);
    for (const direction of directions) batch.addSet(table, direction, { key: ["address"], data: "verdict" });
    batch.addSet(table, names.self, { key: ["address", "address"] }).addSet(table, nodesSet, { key: ["address"] });

    batch.addChain(table, names.refuse);
    const fromNode = [...this.#load("client"), nft.lookup({ set: nodesSet, key: first })];
    batch.addRule(table, names.refuse, [...fromNode, nft.verdict({ type: "return" })]);
    const toItself = [...this.#load("client"), ...this.#load("server", this.#next)];
    batch.addRule(table, names.refuse, [
      ...toItself,
      nft.lookup({ set: names.self, key: first }),
      nft.verdict({ type: "return" }),
    ]);
    batch.addRule(table, names.refuse, [nft.verdict({ type: "drop" })]);

    batch.addChain(table, names.untracked);
    for (const [side, direction] of [["source", "egress"] as const, ["destination", "ingress"] as const]) {
      batch.addRule(table, names.untracked, [nft.loadAddress(this.#family, side, first), toChain(direction)]);
    }

    for (const hook of ["forward", "input"] as const) {
      batch.addChain(table, hook, { type: "filter", hook, priority: 0 });
      batch.addRule(table, hook, [
        ...nft.connectionIs("state", nft.ctState.invalid | nft.ctState.untracked, first),
        nft.verdict({ type: "goto", chain: names.untracked }),
      ]);
    }
    if (dnsAddress !== undefined) this.#exempt(batch, dnsAddress);
    batch.addRule(table, "forward", [...this.#load("client"), toChain("egress")]);
    batch.addRule(table, "forward", [...this.#load("server"), toChain("ingress")]);
    return batch.addRule(table, "input", [...this.#load("client"), toChain("egress")]);
  }

  /**
   * New chains must be committed before a map element points to them, because during a commit a packet sees new
   * elements but not new rules.
   */
  addChains({ newSets, newChains }: RuleChange, batch = this.#batch()): NftBatch {
    for (const set of newSets) this.#addSet(batch, set);
    for (const chain of newChains) this.#addChain(batch, chain);
    return batch;
  }

  changeElements({ members, pods }: RuleChange, batch = this.#batch()): NftBatch {
    const { table } = this;
    for (const { set, removed, added } of members) {
      batch.deleteElements(table, set, removed.map(memberElement));
      batch.addElements(table, set, added.map(memberElement));
    }
    for (const direction of directions) {
      const changed = pods.filter(({ before, after }) => before?.[direction] !== after?.[direction]);
      const elements = (when: "before" | "after"): NftElement[] =>
        changed.flatMap((pod) => {
          const chain = pod[when]?.[direction];
          return chain ? [{ key: memberKey(pod), data: { type: "jump", chain: chain.name } }] : [];
        });
      batch.deleteElements(table, direction, elements("before"));
      batch.addElements(table, direction, elements("after"));
    }
    const self = (isWanted: (pod: RuleChange["pods"][number]) => boolean): NftElement[] =>
      pods.filter(isWanted).map((pod) => ({ key: concatBytes([memberKey(pod), memberKey(pod)]) }));
    batch.deleteElements(
      table,
      names.self,
      self(({ before, after }) => before !== undefined && after === undefined),
    );
    return batch.addElements(
      table,
      names.self,
      self(({ before, after }) => before === undefined && after !== undefined),
    );
  }

  deleteChains({ oldChains, oldSets }: RuleChange): NftBatch {
    const batch = this.#batch();
    for (const chain of oldChains) batch.deleteChain(this.table, chain);
    for (const set of oldSets) batch.deleteSet(this.table, set);
    return batch;
  }

  #batch(): NftBatch {
    return new NftBatch(this.#family);
  }

  #exempt(batch: NftBatch, dnsAddress: string): void {
    const { table } = this;
    const servers = (["UDP", "TCP"] as const).flatMap((protocol) =>
      dnsPorts.map((number) => memberElement({ address: dnsAddress, port: { protocol, number } })),
    );
    batch.addSet(table, names.nameServers, { key: this.#keys.namedPorts });
    batch.addElements(table, names.nameServers, servers);
    const toServer = [...this.#load("server"), ...loadPort(this.#next)];
    const isForServer = [...toServer, nft.lookup({ set: names.nameServers, key: first })];
    for (const hasProtocol of protocolsWithPorts) {
      batch.addRule(table, "input", [...hasProtocol, ...isForServer, nft.verdict({ type: "accept" })]);
    }
  }

  #addSet(batch: NftBatch, { name, definition, members }: PlannedSet): void {
    const { type } = definition;
    const isFixed = type === "blocks" || type === "ports";
    batch.addSet(this.table, name, { key: this.#keys[type], intervals: isFixed });
    const elements = isFixed ? this.#rangeElements(type, definition.ranges) : members.map(memberElement);
    batch.addElements(this.table, name, elements);
  }

  #rangeElements(type: "blocks" | "ports", ranges: Ranges): NftElement[] {
    const family = this.#family;
    return ranges.map((range) =>
      type === "ports"
        ? { key: portKey(range.first), keyEnd: portKey(range.last) }
        : {
            key: concatBytes([ipAddressToBytes({ family, value: range.first }), Uint8Array.of(0, 0, 0, 0)]),
            keyEnd: concatBytes([ipAddressToBytes({ family, value: range.last }), Uint8Array.of(255, 0, 0, 0)]),
          },
    );
  }

  #addChain(batch: NftBatch, { name, direction, rules }: PlannedChain): void {
    const { table } = this;
    const peer = direction === "ingress" ? "client" : "server";
    batch.addChain(table, name);
    for (const { peers, ports } of rules) {
      for (const hasProtocol of ports ? protocolsWithPorts : [[]])
        batch.addRule(table, name, [
          ...hasProtocol,
          ...(peers ? this.#isIn(peers, peer) : []),
          ...(ports ? this.#isIn(ports, "server") : []),
          nft.verdict({ type: "return" }),
        ]);
    }
    batch.addRule(table, name, [nft.verdict({ type: "goto", chain: names.refuse })]);
  }

  #isIn({ name, definition: { type } }: NamedSet, end: End): Expression[] {
    const lookup = nft.lookup({ set: name, key: first });
    switch (type) {
      case "pods":
        return [...this.#load(end), lookup];
      case "blocks":
        return [...this.#load(end), nft.loadConnection("protocol", this.#next), lookup];
      case "namedPorts":
        return [...this.#load(end), ...loadPort(this.#next), lookup];
      case "ports":
        return [...loadPort(first), lookup];
    }
  }

  /** The server is the source address of the reply tuple. */
  #load(end: End, into = first): Expression[] {
    return [nft.loadTuple(this.#family, end === "client" ? "original" : "reply", into)];
  }
}

/** Jumps to the chain of the pod whose address is in the first registers. */
const toChain = (direction: Direction): Expression =>
  nft.lookup({ set: direction, key: first, into: nft.registers.verdict });

/** The `nft` tool can only decode a connection's port in a rule that specifies its protocol: TCP, UDP or SCTP. */
const protocolsWithPorts: readonly Expression[][] = Object.values(protocolNumbers).map((number) => [
  nft.loadConnection("protocol", first),
  nft.compare(first, "==", Uint8Array.of(number)),
]);

/** Loads the protocol and port of the server. */
const loadPort = (into: number): Expression[] => [
  nft.loadConnection("protocol", into),
  nft.loadTuple("sourcePort", "reply", into + 1),
];

const memberElement = (member: SetElement): NftElement => ({ key: memberKey(member) });

function memberKey({ address, port }: SetElement): Uint8Array {
  const key = ipBytes(address);
  if (!port) return key;
  return concatBytes([key, portKey((BigInt(protocolNumbers[port.protocol]) << 16n) | BigInt(port.number))]);
}

/** Encodes the protocol and port, each padded to four bytes. */
const portKey = (value: bigint): Uint8Array =>
  Uint8Array.of(Number(value >> 16n), 0, 0, 0, Number((value >> 8n) & 255n), Number(value & 255n), 0, 0);
