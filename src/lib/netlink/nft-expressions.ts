/**
 * nf_tables expressions: the instructions of the register machine that evaluates a rule
 * (include/uapi/linux/netfilter/nf_tables.h). Registers are four bytes wide and numbered 8–23; a longer value spans
 * consecutive registers. An expression that does not match (a failed comparison, a lookup miss) ends the rule, and the
 * chain continues with the next rule.
 */
import { addressBits, ipAddressToBytes, type Cidr, type IpFamily, maskedCidr } from "#lib/base/index.ts";
import { decodeAttributes, decodeAttributeList, decodeString, decodeU32be, type MessageWriter } from "./codec.ts";
import { addressFamilyNumbers } from "./families.ts";

export type Expression = (writer: MessageWriter) => void;

export const registers = { verdict: 0, first: 8, last: 23 } as const;

/** What happens to a packet: a final verdict, or a transfer to another chain (`jump` returns, `goto` does not). */
export type Verdict =
  { readonly type: "accept" | "drop" | "return" } | { readonly type: "jump" | "goto"; readonly chain: string };

const verdictCodes = { drop: 0, accept: 1, jump: -3, goto: -4, return: -5 } as const;
const NFTA_DATA = { value: 1, verdict: 2 } as const;
const NFTA_VERDICT = { code: 1, chain: 2 } as const;
const NFTA_EXPR = { name: 1, data: 2 } as const;
const NFTA_LIST_ELEM = 1;

export function writeVerdict(writer: MessageWriter, verdict: Verdict): void {
  const start = writer.openNested(NFTA_DATA.verdict);
  writer.attributeU32be(NFTA_VERDICT.code, verdictCodes[verdict.type]);
  if (verdict.type === "jump" || verdict.type === "goto") writer.attributeString(NFTA_VERDICT.chain, verdict.chain);
  writer.close(start);
}

const expression =
  (name: string, data: (writer: MessageWriter) => void): Expression =>
  (writer) =>
    void writer.nested(NFTA_LIST_ELEM, () => {
      writer.attributeString(NFTA_EXPR.name, name);
      writer.nested(NFTA_EXPR.data, () => data(writer));
    });

const bases = { link: 0, network: 1, transport: 2 } as const;

/** Loads `length` bytes of a header. */
export const payload = (options: {
  readonly into: number;
  readonly base: keyof typeof bases;
  readonly offset: number;
  readonly length: number;
}): Expression =>
  expression("payload", (writer) => {
    writer.attributeU32be(1, options.into);
    writer.attributeU32be(2, bases[options.base]);
    writer.attributeU32be(3, options.offset);
    writer.attributeU32be(4, options.length);
  });

/** Offsets of the addresses in the IP header. */
const addressOffsets = { IPv4: { source: 12, destination: 16 }, IPv6: { source: 8, destination: 24 } } as const;

/** Returns how many registers an address occupies. */
export const addressRegisters = (family: IpFamily): number => addressBits[family] / 32;

export const loadAddress = (family: IpFamily, side: "source" | "destination", into: number): Expression =>
  payload({ into, base: "network", offset: addressOffsets[family][side], length: addressBits[family] / 8 });

/** The port is at the same offset in TCP, UDP and SCTP. Rules must also check the protocol. */
export const loadDestinationPort = (into: number): Expression =>
  payload({ into, base: "transport", offset: 2, length: 2 });

/** Writes a port into the UDP header. A checksum of zero means that there is none, and must not be updated. */
export const storeUdpPort = (options: {
  readonly from: number;
  readonly offset: number;
  readonly hasChecksum: boolean;
}): Expression =>
  expression("payload", (writer) => {
    writer.attributeU32be(5, options.from);
    writer.attributeU32be(2, bases.transport);
    writer.attributeU32be(3, options.offset);
    writer.attributeU32be(4, 2);
    if (options.hasChecksum) writer.attributeU32be(6, 1).attributeU32be(7, 6);
  });

const metaKeys = {
  mark: 3,
  iif: 4,
  oif: 5,
  iifname: 6,
  oifname: 7,
  skuid: 10,
  nfproto: 15,
  l4proto: 16,
  iifkind: 26,
} as const;

export const loadMeta = (key: keyof typeof metaKeys, into: number): Expression =>
  expression("meta", (writer) => {
    writer.attributeU32be(1, into);
    writer.attributeU32be(2, metaKeys[key]);
  });

export const setMark = (from: number): Expression =>
  expression("meta", (writer) => {
    writer.attributeU32be(2, metaKeys.mark);
    writer.attributeU32be(3, from);
  });

const ctKeys = { state: 0, status: 2, protocol: 10 } as const;
/** Bit values for `ct state` and `ct status`, in host order like registers. */
export const ctState = { invalid: 1, established: 2, related: 4, new: 8, untracked: 64 } as const;
export const ctStatus = { dnat: 0x20 } as const;

export const loadConnection = (key: keyof typeof ctKeys, into: number): Expression =>
  expression("ct", (writer) => {
    writer.attributeU32be(1, into);
    writer.attributeU32be(2, ctKeys[key]);
  });

const tupleKeys = { IPv4: 19, IPv6: 21, sourcePort: 11 } as const;
const tupleDirections = { original: 0, reply: 1 } as const;

/**
 * Loads the source address (`key` is its family) or source port of a connection's original or reply direction. The
 * value is the same for all packets of the connection. Ends the rule if the connection has another family.
 */
export const loadTuple = (
  key: keyof typeof tupleKeys,
  direction: keyof typeof tupleDirections,
  into: number,
): Expression =>
  expression("ct", (writer) => {
    writer.attributeU32be(1, into);
    writer.attributeU32be(2, tupleKeys[key]);
    writer.attributeU8(3, tupleDirections[direction]);
  });

const comparisons = { "==": 0, "!=": 1 } as const;

export const compare = (register: number, how: keyof typeof comparisons, value: Uint8Array): Expression =>
  expression("cmp", (writer) => {
    writer.attributeU32be(1, register);
    writer.attributeU32be(2, comparisons[how]);
    writer.nested(3, () => void writer.attribute(NFTA_DATA.value, value));
  });

/** Computes register = (register & mask) ^ xor. */
export const bitwise = (options: {
  readonly register: number;
  readonly mask: Uint8Array;
  readonly xor: Uint8Array;
}): Expression =>
  expression("bitwise", (writer) => {
    writer.attributeU32be(1, options.register);
    writer.attributeU32be(2, options.register);
    writer.attributeU32be(3, options.mask.length);
    writer.nested(4, () => void writer.attribute(NFTA_DATA.value, options.mask));
    writer.nested(5, () => void writer.attribute(NFTA_DATA.value, options.xor));
  });

export const immediate = (into: number, value: Uint8Array): Expression =>
  expression("immediate", (writer) => {
    writer.attributeU32be(1, into);
    writer.nested(2, () => void writer.attribute(NFTA_DATA.value, value));
  });

export const verdict = (what: Verdict): Expression =>
  expression("immediate", (writer) => {
    writer.attributeU32be(1, registers.verdict);
    writer.nested(2, () => writeVerdict(writer, what));
  });

/**
 * Looks up the value that starts at register `key`. With `into`, loads the map's data into that register
 * (`registers.verdict` for verdict maps).
 */
export const lookup = (options: {
  readonly set: string;
  readonly key: number;
  readonly into?: number;
  readonly inverted?: boolean;
}): Expression =>
  expression("lookup", (writer) => {
    writer.attributeString(1, options.set);
    writer.attributeU32be(2, options.key);
    if (options.into !== undefined) writer.attributeU32be(3, options.into);
    if (options.inverted === true) writer.attributeU32be(5, 1);
  });

const dynamicOperations = { add: 0, update: 1, delete: 2 } as const;

/** Changes a dynamic set from the packet path. `update` adds an element, or renews its timeout. */
export const changeSet = (options: {
  readonly set: string;
  readonly operation: keyof typeof dynamicOperations;
  readonly key: number;
  readonly timeoutMs?: number;
}): Expression =>
  expression("dynset", (writer) => {
    writer.attributeString(1, options.set);
    writer.attributeU32be(3, dynamicOperations[options.operation]);
    writer.attributeU32be(4, options.key);
    if (options.timeoutMs !== undefined) writer.attributeU64be(6, BigInt(options.timeoutMs));
  });

/** Yields `offset` plus a uniformly random number in [0, modulus), in host order. */
export const randomNumber = (options: {
  readonly into: number;
  readonly modulus: number;
  readonly offset?: number;
}): Expression =>
  expression("numgen", (writer) => {
    writer.attributeU32be(1, options.into);
    writer.attributeU32be(2, options.modulus);
    writer.attributeU32be(3, 1);
    writer.attributeU32be(4, options.offset ?? 0);
  });

/** Loads a number as part of a key. `immediate` is equivalent, but `nft` cannot print it in a key. */
export const constantNumber = (into: number, value: number): Expression =>
  randomNumber({ into, modulus: 1, offset: value });

/** Loads 0.0.0.0 or :: as part of a key, in a form that `nft` can print and parse. */
export const loadAnyAddress = (family: IpFamily, into: number): Expression[] => [
  loadAddress(family, "destination", into),
  truncateAddress(family, into, 0),
];

/**
 * Address and port (big-endian) come from registers. Without `port`, the packet keeps its port. Ends the evaluation of
 * this hook's NAT chains.
 */
export const destinationNat = (
  family: IpFamily,
  options: { readonly address: number; readonly port?: number },
): Expression =>
  expression("nat", (writer) => {
    writer.attributeU32be(1, 1);
    writer.attributeU32be(2, addressFamilyNumbers[family]);
    writer.attributeU32be(3, options.address);
    if (options.port !== undefined) writer.attributeU32be(5, options.port);
  });

/** Rewrites the source to the address in the register. */
export const sourceNat = (family: IpFamily, address: number): Expression =>
  expression("nat", (writer) =>
    writer.attributeU32be(1, 0).attributeU32be(2, addressFamilyNumbers[family]).attributeU32be(3, address),
  );

/** Rewrites the source to an address of the outgoing device. */
export const masquerade = (): Expression => expression("masq", () => undefined);

const addressTypes = { unicast: 1, local: 2 } as const;

/** Checks whether the packet's source or destination is an address of this machine. */
export const isLocalAddress = (side: "source" | "destination", how: "==" | "!=", scratch: number): Expression[] => [
  expression("fib", (writer) => {
    writer.attributeU32be(1, scratch);
    writer.attributeU32be(2, 3);
    writer.attributeU32be(3, side === "source" ? 1 : 2);
  }),
  compare(scratch, how, hostU32(addressTypes.local)),
];

/**
 * Matches if no route leads back to the packet's source through its incoming device (reverse path filtering, RFC 3704).
 */
export const hasForeignSource = (scratch: number): Expression[] => [
  expression("fib", (writer) => {
    writer.attributeU32be(1, scratch);
    // Request the output device from a route lookup by source address and input device.
    writer.attributeU32be(2, 1);
    writer.attributeU32be(3, 1 | 8);
  }),
  compare(scratch, "==", hostU32(0)),
];

/** Ends the rule unless a local socket matches the packet. Works only for incoming packets. */
export const matchLocalSocket = (scratch: number): Expression =>
  expression("socket", (writer) => {
    // Any value of NFT_SOCKET_WILDCARD will do.
    writer.attributeU32be(1, 2);
    writer.attributeU32be(2, scratch);
  });

export const rejectWithReset = (): Expression =>
  expression("reject", (writer) => {
    writer.attributeU32be(1, 1);
    writer.attributeU8(2, 0);
  });

/** ICMP and ICMPv6 have different codes. */
const portUnreachable = { IPv4: 3, IPv6: 4 } as const;

export const rejectPortUnreachable = (family: IpFamily): Expression =>
  expression("reject", (writer) => {
    writer.attributeU32be(1, 0);
    writer.attributeU8(2, portUnreachable[family]);
  });

export const counter = (): Expression => expression("counter", () => undefined);

/** Encodes a number in host byte order, as stored in registers. */
export function hostU32(value: number): Uint8Array {
  const bytes = new Uint8Array(4);
  new DataView(bytes.buffer).setUint32(0, value, true);
  return bytes;
}

/** Clears the host bits of the address in `register`. */
export function truncateAddress(family: IpFamily, register: number, prefixLength: number): Expression {
  const { value } = maskedCidr({ family, prefixLength, value: (1n << BigInt(addressBits[family])) - 1n });
  const mask = ipAddressToBytes({ family, value });
  return bitwise({ register, mask, xor: new Uint8Array(mask.length) });
}

/** Sets the host bits of the address in `register`. */
export function fillAddress(family: IpFamily, register: number, prefixLength: number): Expression {
  const xor = ipAddressToBytes({ family, value: (1n << BigInt(addressBits[family] - prefixLength)) - 1n });
  return bitwise({ register, mask: xor.map((byte) => ~byte), xor });
}

/**
 * Matches if the packet's source or destination is in the network, or outside it with `!=`. Uses the first registers.
 */
export function inNetwork(side: "source" | "destination", how: "==" | "!=", network: Cidr): Expression[] {
  const { family, prefixLength } = network;
  const { first } = registers;
  return [
    loadAddress(family, side, first),
    truncateAddress(family, first, prefixLength),
    compare(first, how, ipAddressToBytes(maskedCidr(network))),
  ];
}

/** Matches a device name that starts with `name`, or equals it with `exact`. */
export function nameMatches(register: number, name: string, options: { readonly exact: boolean }): Expression {
  const text = new TextEncoder().encode(name);
  const value = options.exact ? new Uint8Array(16) : text;
  value.set(text);
  return compare(register, "==", value);
}

/** Matches `ct state <state>`: at least one of the bits must be set. */
export const connectionIs = (key: keyof typeof ctKeys, bits: number, scratch: number): Expression[] => [
  loadConnection(key, scratch),
  bitwise({ register: scratch, mask: hostU32(bits), xor: new Uint8Array(4) }),
  compare(scratch, "!=", new Uint8Array(4)),
];

/** A rule of an `inet` table must check the family before it loads an address. */
export const isFamily = (family: IpFamily, scratch: number): Expression[] => [
  loadMeta("nfproto", scratch),
  compare(scratch, "==", Uint8Array.of(addressFamilyNumbers[family])),
];

export const isProtocol = (protocol: "tcp" | "udp", scratch: number): Expression[] => [
  loadMeta("l4proto", scratch),
  compare(scratch, "==", Uint8Array.of(protocol === "tcp" ? 6 : 17)),
];

const hasPortAt =
  (offset: number) =>
  (protocol: "tcp" | "udp", port: number, scratch: number): Expression[] => [
    ...isProtocol(protocol, scratch),
    payload({ into: scratch, base: "transport", offset, length: 2 }),
    compare(scratch, "==", Uint8Array.of(port >> 8, port & 255)),
  ];

export const isFromPort = hasPortAt(0);
export const isForPort = hasPortAt(2);

/**
 * Returns what a rule does with every packet, or undefined if it is conditional. A reject for one protocol or family
 * counts, because firewalls end with one for each.
 */
export function decodeUnconditional(list: Uint8Array): "refuse" | { readonly jump: string } | undefined {
  const inner = (bytes: Uint8Array | undefined) => decodeAttributes(bytes ?? new Uint8Array(0));
  const number = (bytes: Uint8Array | undefined) => bytes && decodeU32be(bytes) | 0;
  const expressions = decodeAttributeList(list)
    .map(inner)
    .map((each) => ({ name: decodeString(each.get(NFTA_EXPR.name)!), data: inner(each.get(NFTA_EXPR.data)) }))
    .filter(({ name }) => name !== "counter" && name !== "log");
  const last = expressions.pop();
  const protocolKeys: readonly unknown[] = [metaKeys.nfproto, metaKeys.l4proto];
  const isOfProtocol = expressions.every(
    ({ name, data }) => name === "cmp" || (name === "meta" && protocolKeys.includes(number(data.get(2)))),
  );
  if (last?.name === "reject") return isOfProtocol ? "refuse" : undefined;
  if (last?.name !== "immediate" || expressions.length > 0) return undefined;
  const fields = inner(inner(last.data.get(2)).get(NFTA_DATA.verdict));
  const chain = fields.get(NFTA_VERDICT.chain);
  if (chain !== undefined) return { jump: decodeString(chain) };
  return number(fields.get(NFTA_VERDICT.code)) === verdictCodes.drop ? "refuse" : undefined;
}
