/**
 * Builds the nf_tables batches for the Service rules. Each IP family has its own table.
 *
 * ```
 * prerouting ─┐   daddr . proto . dport  ──@services──▶ goto n3 ── . random mod 3 ──@endpoints──▶ dnat
 * output ─────┘   0.0.0.0 . proto . dport (own address) ──┘      (one chain per endpoint count)
 *                 daddr ──@all-ports──▶ goto all-ports-n3 ── . random mod 3 ──@all-ports-endpoints──▶ dnat
 * refuse (earlier) ── daddr . proto . dport ──@refused──▶ reset, port unreachable or drop
 * refuse ── daddr . proto . dport ∈ @restricted, source not in @sources ──▶ drop
 * postrouting ── marked above: hairpin, loopback source, or external client to another node ──▶ masquerade
 * ```
 *
 * Two hash lookups find an endpoint, regardless of the number of Services, and a change touches only its own elements.
 * Node ports are stored under the address 0.0.0.0 or ::. Traffic from inside the cluster first checks
 * `services-internal`, which holds the few frontends with a different internal target. Their endpoints are numbered
 * from `internalOffset`.
 *
 * A commit can happen between a packet's two lookups, and remove the endpoint with the chosen number. The chain's
 * second rule then falls back to number 0, which exists as long as any endpoint does. Without it, one connection in a
 * thousand failed at 10,000 endpoint changes per second.
 */
import {
  addressBits,
  anyAddress,
  ipAddressToBytes,
  type Cidr,
  cidrOf,
  cidrSize,
  formatCidr,
  ipBytes,
  type IpFamily,
  loopbackNetworks,
  maskedCidr,
} from "#lib/base/index.ts";
import { nft, NftBatch, type NftElement, type Expression } from "#lib/netlink/index.ts";
import { type Backend, type Frontend, type FrontendTarget } from "../plan.ts";

export interface NftLayout {
  readonly table: string;
  readonly family: IpFamily;
  readonly clusterCidr: Cidr;
  readonly serviceCidr: Cidr;
  /** Packet mark bit for translated packets. No other software on the host may use it. */
  readonly markBit: number;
  /** Whether rules can match local sockets. If not, host processes lose their ports to load balancers. */
  readonly seesSockets?: boolean;
}

export const setNames = {
  services: "services",
  servicesInternal: "services-internal",
  endpoints: "endpoints",
  refused: "refused",
  refusedOutside: "refused-outside",
  allPorts: "all-ports",
  allPortsEndpoints: "all-ports-endpoints",
  allPortsRefused: "all-ports-refused",
  hairpin: "hairpin",
  affinity: "affinity",
  restricted: "restricted",
  sources: "sources",
  yielding: "yielding",
  offLoopback: "off-loopback",
} as const;
/** The sets keyed by a frontend's address, protocol and port. */
export const serviceSets = [
  setNames.services,
  setNames.servicesInternal,
  setNames.refused,
  setNames.refusedOutside,
] as const;
export type SetName = (typeof setNames)[keyof typeof setNames];

export interface SetElement extends NftElement {
  readonly set: SetName;
}

/** Larger than any Service's endpoint count. */
const internalOffset = 1 << 20;
/** Maximum session affinity entries per node. Further clients get a random endpoint each time. */
const affineClientsMax = 1 << 18;
const protocolNumbers: Readonly<Record<Frontend["protocol"], number>> = { TCP: 6, UDP: 17, SCTP: 132, ALL: 0 };
const rejectChain = "refusal";
const sourcesChain = "check-source";
const priorities = { guard: -300, refuse: -110, destinationNat: -105, stray: 0, sourceNat: 99 } as const;

/** A chain that picks an endpoint. It is shared by all targets with the same fields. */
export interface EndpointChain {
  readonly nodePort: boolean;
  readonly allPorts: boolean;
  readonly internal: boolean;
  readonly count: number;
}

export function chainName(chain: EndpointChain): string {
  const kind = chain.nodePort ? "nodeport-" : chain.allPorts ? "all-ports-" : "";
  return `${kind}${chain.internal ? "internal-" : ""}endpoints-${chain.count}`;
}

/** Returns a new table without frontends. */
export function beginNftTable(layout: NftLayout): NftBatch {
  const { table } = layout;
  const batch = new NftBatch(layout.family).addTable(table);
  const service = ["address", "protocol", "port"] as const;
  batch.addSet(table, setNames.services, { key: service, data: "verdict" });
  batch.addSet(table, setNames.servicesInternal, { key: service, data: "verdict" });
  batch.addSet(table, setNames.refused, { key: service, data: "verdict" });
  batch.addSet(table, setNames.refusedOutside, { key: service, data: "verdict" });
  batch.addSet(table, setNames.endpoints, { key: [...service, "number"], data: ["address", "port"] });
  batch.addSet(table, setNames.allPorts, { key: ["address"], data: "verdict" });
  batch.addSet(table, setNames.allPortsRefused, { key: ["address"], data: "verdict" });
  batch.addSet(table, setNames.allPortsEndpoints, { key: ["address", "number"], data: ["address"] });
  batch.addSet(table, setNames.hairpin, { key: ["address", "address"] });
  batch.addSet(table, setNames.affinity, { key: ["address", "number"], dynamic: { sizeMax: affineClientsMax } });
  batch.addSet(table, setNames.restricted, { key: service });
  batch.addSet(table, setNames.yielding, { key: service });
  batch.addSet(table, setNames.offLoopback, { key: service });
  batch.addSet(table, setNames.sources, { key: [...service, "address", "address"] });
  if (layout.family === "IPv4") addLoopbackGuard(batch, layout);
  addSourceCheck(batch, layout);
  addRefusals(batch, layout);
  addDispatch(batch, layout);
  addPostrouting(batch, layout);
  return batch;
}

/**
 * Returns the set elements that belong to this frontend alone. Its chains (`endpointChainsOf`) and hairpin elements are shared.
 */
export function setElementsOf(family: IpFamily, frontend: Frontend): SetElement[] {
  if (frontend.protocol === "ALL") return allPortsElements(frontend);
  const { target, internalTarget } = frontend;
  const outside = internalTarget !== undefined;
  const key = serviceKey(family, frontend);
  const elements = targetElements(frontend, key, target, {
    internal: false,
    refused: outside ? "refusedOutside" : "refused",
  });
  if (internalTarget !== undefined) {
    elements.push(...targetElements(frontend, key, internalTarget, { internal: true, refused: "refused" }));
  }
  if (frontend.yieldsToHostListeners === true) elements.push({ set: setNames.yielding, key });
  if (frontend.skipsLoopback === true) elements.push({ set: setNames.offLoopback, key });
  if (frontend.sourceRanges !== undefined) elements.push(...sourceElements(key, frontend.sourceRanges));
  return elements;
}

/** Each local endpoint has one hairpin element, shared by all its frontends. */
export function hairpinElement(address: string): SetElement {
  const bytes = ipBytes(address);
  return { set: setNames.hairpin, key: join(bytes, bytes) };
}

export function endpointChainsOf(frontend: Frontend): EndpointChain[] {
  return [
    { target: frontend.target, internal: false },
    { target: frontend.internalTarget, internal: true },
  ].flatMap(({ target, internal }) =>
    target?.type === "endpoints" ? [endpointChain(frontend, target, internal)] : [],
  );
}

export function addEndpointChain(batch: NftBatch, layout: NftLayout, chain: EndpointChain): void {
  const name = chainName(chain);
  const { table, family } = layout;
  const { first } = nft.registers;
  const port = first + nft.addressRegisters(family);
  const into = chain.allPorts ? port : port + 2;
  const offset = chain.internal ? internalOffset : 0;
  const { key, set, destination } = chain.allPorts
    ? {
        key: [nft.loadAddress(family, "destination", first)],
        set: setNames.allPortsEndpoints,
        destination: { address: first },
      }
    : {
        key: loadServiceKey(family, { nodePort: chain.nodePort }),
        set: setNames.endpoints,
        destination: { address: first, port },
      };
  batch.addChain(table, name);
  for (const number of [nft.randomNumber({ into, modulus: chain.count, offset }), nft.constantNumber(into, offset)]) {
    batch.addRule(table, name, [
      ...markExpressions(layout.markBit, first),
      ...key,
      number,
      nft.lookup({ set, key: first, into: first }),
      nft.destinationNat(family, destination),
    ]);
  }
}

/** The chain for one target of a frontend with session affinity. */
export interface AffinityChain {
  readonly name: string;
  readonly frontend: Frontend;
  readonly endpoints: readonly Backend[];
  /** Serves the clients that cannot be recorded because the affinity set is full. */
  readonly fallback: EndpointChain;
}

const affinityChainName = ({ key }: Frontend, internal: boolean): string =>
  `affinity-${internal ? "internal-" : ""}${key.replaceAll(/[^\w.]/g, "-")}`;

export function affinityChainsOf(frontend: Frontend | undefined): readonly AffinityChain[] {
  if (frontend === undefined || frontend.affinitySeconds === 0) return [];
  return [frontend.target, frontend.internalTarget].flatMap((target, index) => {
    if (target?.type !== "endpoints") return [];
    const internal = index === 1;
    const fallback = endpointChain(frontend, target, internal);
    return [{ name: affinityChainName(frontend, internal), frontend, endpoints: target.endpoints, fallback }];
  });
}

/**
 * Creates the chain, or replaces its rules. The affinity set records each client with the ID of that client's endpoint.
 * Every endpoint has two rules: one for its existing clients, and one for its share of new clients.
 */
export function setAffinityChain(
  batch: NftBatch,
  { table, family, markBit }: NftLayout,
  { name, frontend, endpoints, fallback }: AffinityChain,
  idOf: (endpoint: Backend) => number,
): void {
  const { first } = nft.registers;
  const second = first + nft.addressRegisters(family);
  const set = setNames.affinity;
  const loadKey = (endpoint: Backend) => [
    nft.loadAddress(family, "source", first),
    nft.constantNumber(second, idOf(endpoint)),
  ];
  const sendTo = (endpoint: Backend) => [
    ...loadKey(endpoint),
    nft.changeSet({ set, operation: "update", key: first, timeoutMs: frontend.affinitySeconds * 1000 }),
    ...markExpressions(markBit, first),
    nft.loadMeta("l4proto", first),
    nft.compare(first, "==", Uint8Array.of(protocolNumbers[frontend.protocol])),
    nft.immediate(first, ipBytes(endpoint.address)),
    nft.immediate(second, Uint8Array.of(endpoint.port >> 8, endpoint.port & 255)),
    nft.destinationNat(family, { address: first, port: second }),
  ];
  batch.addChain(table, name).flushChain(table, name);
  for (const endpoint of endpoints) {
    batch.addRule(table, name, [...loadKey(endpoint), nft.lookup({ set, key: first }), ...sendTo(endpoint)]);
  }
  for (const [index, endpoint] of endpoints.entries()) {
    const isChosen = [
      nft.randomNumber({ into: first, modulus: endpoints.length - index }),
      nft.compare(first, "==", nft.hostU32(0)),
    ];
    batch.addRule(table, name, [...isChosen, ...sendTo(endpoint)]);
  }
  batch.addRule(table, name, [nft.verdict({ type: "goto", chain: chainName(fallback) })]);
}

function yieldToHostListeners(batch: NftBatch, { table, family, seesSockets }: NftLayout, chain: string): void {
  if (seesSockets !== true) return;
  batch.addRule(table, chain, [
    ...loadServiceKey(family),
    nft.lookup({ set: setNames.yielding, key: 8 }),
    nft.matchLocalSocket(8),
    nft.verdict({ type: "accept" }),
  ]);
}

/** Leaves loopback addresses to host processes, for node ports with `skipsLoopback`. ::1 never has node ports. */
function skipLoopback(batch: NftBatch, { table, family }: NftLayout, chain: string): void {
  if (family !== "IPv4") return;
  batch.addRule(table, chain, [
    ...nft.inNetwork("destination", "==", loopbackNetworks.IPv4),
    ...loadServiceKey(family, { nodePort: true }),
    nft.lookup({ set: setNames.offLoopback, key: 8 }),
    nft.verdict({ type: "accept" }),
  ]);
}

/**
 * Checks source ranges. The set stores the first and last address of each range, so there is one lookup per possible
 * prefix length. Only new connections to restricted frontends reach this chain.
 */
function addSourceCheck(batch: NftBatch, { table, family }: NftLayout): void {
  const source = 8 + nft.addressRegisters(family) + 2;
  const last = source + nft.addressRegisters(family);
  batch.addChain(table, sourcesChain);
  for (let prefixLength = 0; prefixLength <= addressBits[family]; prefixLength++) {
    batch.addRule(table, sourcesChain, [
      ...loadServiceKey(family),
      nft.loadAddress(family, "source", source),
      nft.truncateAddress(family, source, prefixLength),
      nft.loadAddress(family, "source", last),
      nft.fillAddress(family, last, prefixLength),
      nft.lookup({ set: setNames.sources, key: 8 }),
      nft.verdict({ type: "return" }),
    ]);
  }
  batch.addRule(table, sourcesChain, [nft.verdict({ type: "drop" })]);
}

/**
 * route_localnet makes node ports work on 127.0.0.1. Without this guard, route_localnet would also let neighbors reach
 * the host's loopback.
 */
function addLoopbackGuard(batch: NftBatch, { table }: NftLayout): void {
  batch.addChain(table, "guard", { type: "filter", hook: "prerouting", priority: priorities.guard });
  batch.addRule(table, "guard", [
    nft.loadMeta("iif", 8),
    nft.compare(8, "!=", nft.hostU32(1)),
    ...nft.inNetwork("destination", "==", loopbackNetworks.IPv4),
    nft.verdict({ type: "drop" }),
  ]);
}

function addRefusals(batch: NftBatch, layout: NftLayout): void {
  const { table, family } = layout;
  batch.addChain(table, rejectChain);
  batch.addRule(table, rejectChain, [
    nft.loadMeta("l4proto", 8),
    nft.compare(8, "==", Uint8Array.of(protocolNumbers.TCP)),
    nft.rejectWithReset(),
  ]);
  batch.addRule(table, rejectChain, [nft.rejectPortUnreachable(family)]);

  for (const hook of ["prerouting", "output"] as const) {
    const chain = `refuse-${hook}`;
    batch.addChain(table, chain, { type: "filter", hook, priority: priorities.refuse });
    batch.addRule(table, chain, [...established(8), nft.verdict({ type: "accept" })]);
    skipLoopback(batch, layout, chain);
    if (hook === "prerouting") {
      yieldToHostListeners(batch, layout, chain);
      batch.addRule(table, chain, [
        ...loadServiceKey(family),
        nft.lookup({ set: setNames.restricted, key: 8 }),
        nft.verdict({ type: "jump", chain: sourcesChain }),
      ]);
    }
    addVerdictMapLookups(batch, layout, chain, { set: setNames.refused });
    batch.addRule(table, chain, lookUpAddress(family, setNames.allPortsRefused));
    if (hook === "prerouting") {
      addVerdictMapLookups(batch, layout, chain, { set: setNames.refusedOutside, when: fromCluster(layout, "!=") });
    }
  }

  // Reject packets to a cluster IP and port that has no rule, since no other host would answer them.
  for (const hook of ["forward", "output"] as const) {
    const chain = `stray-${hook}`;
    batch.addChain(table, chain, { type: "filter", hook, priority: priorities.stray });
    batch.addRule(table, chain, [
      ...nft.connectionIs("state", nft.ctState.new, 8),
      ...nft.inNetwork("destination", "==", layout.serviceCidr),
      ...nft.isLocalAddress("destination", "!=", 8),
      nft.verdict({ type: "goto", chain: rejectChain }),
    ]);
  }
}

function addDispatch(batch: NftBatch, layout: NftLayout): void {
  const { table } = layout;
  for (const hook of ["prerouting", "output"] as const) {
    batch.addChain(table, hook, { type: "nat", hook, priority: priorities.destinationNat });
    const when = hook === "prerouting" ? fromCluster(layout, "==") : [];
    if (hook === "prerouting") yieldToHostListeners(batch, layout, hook);
    else skipLoopback(batch, layout, hook);
    addVerdictMapLookups(batch, layout, hook, { set: setNames.servicesInternal, when });
    addVerdictMapLookups(batch, layout, hook, { set: setNames.services });
    batch.addRule(table, hook, lookUpAddress(layout.family, setNames.allPorts));
  }
}

function addPostrouting(batch: NftBatch, layout: NftLayout): void {
  const { table, family } = layout;
  const second = 8 + nft.addressRegisters(family);
  const chain = "postrouting";
  batch.addChain(table, chain, { type: "nat", hook: "postrouting", priority: priorities.sourceNat });
  const marked = [
    nft.loadMeta("mark", 8),
    nft.bitwise({ register: 8, mask: nft.hostU32(layout.markBit), xor: new Uint8Array(4) }),
    nft.compare(8, "!=", new Uint8Array(4)),
  ];
  // Hairpin: otherwise a pod that reaches itself would reply directly, bypassing the NAT.
  batch.addRule(table, chain, [
    ...marked,
    nft.loadAddress(family, "source", 8),
    nft.loadAddress(family, "destination", second),
    nft.lookup({ set: setNames.hairpin, key: 8 }),
    nft.masquerade(),
  ]);
  // An endpoint on another node cannot reply to 127.0.0.1.
  batch.addRule(table, chain, [
    ...marked,
    ...nft.inNetwork("source", "==", loopbackNetworks[family]),
    nft.masquerade(),
  ]);
  // If the endpoint is on another node, its reply to an external client must return through this node. Local pods see
  // the client's own address.
  batch.addRule(table, chain, [
    ...marked,
    ...nft.inNetwork("source", "!=", layout.clusterCidr),
    ...nft.isLocalAddress("source", "!=", 8),
    nft.loadAddress(family, "destination", 8),
    nft.loadAddress(family, "destination", second),
    nft.lookup({ set: setNames.hairpin, key: 8, inverted: true }),
    nft.masquerade(),
  ]);
}

/** Adds rules that look up the packet's frontend in a verdict map, first by address and then as a node port. */
export function addVerdictMapLookups(
  batch: NftBatch,
  layout: Pick<NftLayout, "table" | "family">,
  chain: string,
  options: { readonly set: SetName; readonly when?: readonly Expression[] },
): void {
  const { table, family } = layout;
  const { set, when = [] } = options;
  const lookup = nft.lookup({ set, key: 8, into: nft.registers.verdict });
  batch.addRule(table, chain, [...when, ...loadServiceKey(family), lookup]);
  batch.addRule(table, chain, [
    ...when,
    ...nft.isLocalAddress("destination", "==", 8),
    // The kernel does not route packets from ::1 to another interface, so a connection would hang instead of being
    // refused.
    ...(family === "IPv6" ? nft.inNetwork("destination", "!=", loopbackNetworks.IPv6) : []),
    ...loadServiceKey(family, { nodePort: true }),
    lookup,
  ]);
}

const lookUpAddress = (family: IpFamily, set: SetName): Expression[] => [
  nft.loadAddress(family, "destination", 8),
  nft.lookup({ set, key: 8, into: nft.registers.verdict }),
];

const fromCluster = (layout: NftLayout, how: "==" | "!="): Expression[] =>
  nft.inNetwork("source", how, layout.clusterCidr);

/** Loads the address, protocol and port. */
function loadServiceKey(family: IpFamily, { into = 8, nodePort = false } = {}): Expression[] {
  const protocol = into + nft.addressRegisters(family);
  return [
    ...(nodePort ? nft.loadAnyAddress(family, into) : [nft.loadAddress(family, "destination", into)]),
    nft.loadMeta("l4proto", protocol),
    nft.loadDestinationPort(protocol + 1),
  ];
}

const established = (scratch: number): Expression[] =>
  nft.connectionIs("state", nft.ctState.established | nft.ctState.related, scratch);

function markExpressions(bit: number, scratch: number): Expression[] {
  return [
    nft.loadMeta("mark", scratch),
    nft.bitwise({ register: scratch, mask: nft.hostU32(~bit >>> 0), xor: nft.hostU32(bit) }),
    nft.setMark(scratch),
  ];
}

function sourceElements(key: Uint8Array, ranges: readonly string[]): SetElement[] {
  const networks = new Map(
    ranges
      .map(cidrOf)
      .map(maskedCidr)
      .map((cidr) => [formatCidr(cidr), cidr]),
  );
  return [
    { set: setNames.restricted, key },
    ...[...networks.values()].map((network) => ({
      set: setNames.sources,
      key: join(
        key,
        join(
          ipAddressToBytes(network),
          ipAddressToBytes({ ...network, value: network.value + cidrSize(network) - 1n }),
        ),
      ),
    })),
  ];
}

const refusals = { drop: { type: "drop" }, reject: { type: "goto", chain: rejectChain } } as const;

function allPortsElements(frontend: Frontend): SetElement[] {
  const { address, target } = frontend;
  const key = ipBytes(address);
  if (target.type !== "endpoints") return [{ set: setNames.allPortsRefused, key, data: refusals[target.type] }];
  return [
    ...target.endpoints.map((backend, index) => ({
      set: setNames.allPortsEndpoints,
      key: join(key, nft.hostU32(index)),
      data: ipBytes(backend.address),
    })),
    { set: setNames.allPorts, key, data: { type: "goto", chain: chainName(endpointChain(frontend, target, false)) } },
  ];
}

function targetElements(
  frontend: Frontend,
  key: Uint8Array,
  target: FrontendTarget,
  where: { readonly internal: boolean; readonly refused: "refused" | "refusedOutside" },
): SetElement[] {
  if (target.type !== "endpoints") return [{ set: setNames[where.refused], key, data: refusals[target.type] }];
  const offset = where.internal ? internalOffset : 0;
  const chain =
    frontend.affinitySeconds > 0
      ? affinityChainName(frontend, where.internal)
      : chainName(endpointChain(frontend, target, where.internal));
  const elements: SetElement[] = target.endpoints.map((backend, index) => ({
    set: setNames.endpoints,
    key: join(key, nft.hostU32(offset + index)),
    data: backendData(backend),
  }));
  const set = where.internal ? setNames.servicesInternal : setNames.services;
  elements.push({ set, key, data: { type: "goto", chain } });
  return elements;
}

function endpointChain(
  frontend: Frontend,
  target: FrontendTarget & { readonly type: "endpoints" },
  internal: boolean,
): EndpointChain {
  return {
    nodePort: frontend.address === "",
    allPorts: frontend.protocol === "ALL",
    internal,
    count: target.endpoints.length,
  };
}

export function serviceKey(family: IpFamily, { address, protocol, port }: Frontend): Uint8Array {
  const rest = Uint8Array.of(protocolNumbers[protocol], 0, 0, 0, port >> 8, port & 255, 0, 0);
  return join(ipBytes(address || anyAddress[family]), rest);
}

const backendData = ({ address, port }: Backend): Uint8Array =>
  join(ipBytes(address), Uint8Array.of(port >> 8, port & 255, 0, 0));

function join(a: Uint8Array, b: Uint8Array): Uint8Array {
  const joined = new Uint8Array(a.length + b.length);
  joined.set(a);
  joined.set(b, a.length);
  return joined;
}
