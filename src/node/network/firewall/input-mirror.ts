/**
 * Copies a firewall's rules for incoming traffic to the prerouting hook, where they judge new connections to published
 * ports before those are translated (docs/internals/networking.md#published-ports). Pure.
 */
import { sha256 } from "@noble/hashes/sha2.js";
import { utf8ToBytes } from "@noble/hashes/utils.js";
import { type Cidr, formatCidr, formatIp, ipFamilyOf } from "#lib/base/index.ts";
import { ufwForeignDestinations } from "./plan.ts";

export interface PublishedPort {
  readonly protocol: string;
  readonly number: number;
  /** Defaults to all addresses of the node. */
  readonly address?: string | undefined;
}

export interface PublishedPorts {
  /** Pods are exempt. Its IP family selects the rules. */
  readonly clusterCidr: Cidr;
  readonly ports: readonly PublishedPort[];
}

export type PortRange = [from: number, to: number];

export interface InputMirror<Command> {
  /** Empty if the firewall refuses nothing, or no port is published. */
  readonly commands: readonly Command[];
  /** Identifies the commands. The first rule has it as its comment. */
  readonly fingerprint: string;
  /** The ports that the rules name, unless to refuse them. */
  readonly named: readonly PortRange[];
}

export const mirrorPrefix = "kubun-in";
/** After connection tracking, and before the Service proxy. */
export const mirrorPriority = -115;

const fingerprintOf = (value: unknown): string =>
  `${mirrorPrefix} ${sha256(utf8ToBytes(JSON.stringify(value)))
    .toHex()
    .slice(0, 16)}`;

export const portsOfFamily = ({ clusterCidr, ports }: PublishedPorts): readonly PublishedPort[] =>
  ports.filter(({ address }) => address === undefined || ipFamilyOf(address) === clusterCidr.family);

/** Matches a rule's target, and skips quoted text. */
const targetPattern = /"(?:[^"\\]|\\.)*"| (-[jg]) (\S+)(?: --reject-with \S+)?/g;

const targetOf = (rule: string): string | undefined => rule.matchAll(targetPattern).find((each) => each[2])?.[2];

/** Returns lines for the `mangle` table. `chains` are those of the `filter` table, with the lines of `iptables -S`. */
export function mirrorIptables(
  chains: ReadonlyMap<string, { readonly policy: string; readonly rules: readonly { readonly text: string }[] }>,
  published: PublishedPorts,
): InputMirror<string> {
  const names = new Map([["INPUT", `${mirrorPrefix}-0`]]);
  const rules: string[] = [];
  for (const [name, own] of names)
    for (const { text } of chains.get(name)?.rules ?? []) {
      const target = targetOf(text) ?? "";
      // A load balancer's address is on no interface.
      if (target === ufwForeignDestinations) continue;
      const renamed = chains.has(target) ? names.getOrInsert(target, `${mirrorPrefix}-${names.size}`) : target;
      const rest = text
        .slice(name.length)
        .replace(targetPattern, (all, flag: string | undefined) =>
          flag ? ` ${flag} ${renamed === "REJECT" ? "DROP" : renamed}` : all,
        );
      rules.push(`-A ${own}${rest}`);
    }
  const verdict = `${mirrorPrefix}-verdict`;
  rules.push(`-A ${verdict} -j ${mirrorPrefix}-0`);
  if (chains.get("INPUT")?.policy === "drop") rules.push(`-A ${verdict} -j DROP`);
  const named = rules
    .filter((rule) => targetOf(rule) !== "DROP")
    .flatMap((rule) => /(?<!!) --dports? ([\d,:]+)/.exec(rule)?.[1]!.split(",") ?? [])
    .map((range): PortRange => [parseInt(range, 10), Number(range.split(":").at(-1))]);
  const gates = portsOfFamily(published).map(
    ({ protocol, number, address }) =>
      `-A ${mirrorPrefix} ${address ? `-d ${address}` : "-m addrtype --dst-type LOCAL"} -p ${protocol} --dport ${number} -g ${verdict}`,
  );
  const lines = [...[mirrorPrefix, verdict, ...names.values()].map((name) => `:${name} - [0:0]`), ...rules, ...gates];
  const entry = `-A PREROUTING ! -i lo ! -s ${formatCidr(published.clusterCidr)} -m conntrack --ctstate NEW`;
  const fingerprint = fingerprintOf([lines, entry]);
  const isNeeded = gates.length > 0 && rules.some((rule) => targetOf(rule) === "DROP");
  const commands = isNeeded ? [...lines, `${entry} -m comment --comment "${fingerprint}" -j ${mirrorPrefix}`] : [];
  return { commands, fingerprint, named };
}

/** An entry of `nft --json list table`, whose only key is its kind. */
export type NftObject = Readonly<Record<string, NftFields>>;

interface NftFields {
  readonly name?: string;
  readonly chain?: string;
  readonly hook?: string;
  readonly type?: unknown;
  readonly policy?: string;
  readonly expr?: readonly object[];
  readonly elem?: unknown;
}

/** Returns commands for `nft --json`, which fill the existing and empty table `target`. */
export function mirrorNftables(
  listing: readonly NftObject[],
  target: { readonly family: string; readonly table: string },
  published: PublishedPorts,
): InputMirror<object> {
  const bases = listing.filter(({ chain }) => chain?.hook === "input" && chain.type === "filter");
  const kept = reachableFrom(bases, listing);
  const copies = listing
    .filter((each) => kept.has(each))
    .flatMap(Object.entries<NftFields>)
    .map(([kind, { expr, ...fields }]) => {
      const statements = expr?.map((each) => ("reject" in each ? { drop: null } : each));
      const copy = kind === "chain" ? { name: fields.name } : { ...fields, expr: statements, handle: undefined };
      return { [kind]: { ...copy, ...target } };
    })
    // Sets may name chains, and rules name both.
    .sort((a, b) => Number("chain" in b) - Number("chain" in a) || Number("rule" in a) - Number("rule" in b));
  const gates = gatesOf(published);
  const fingerprint = fingerprintOf([copies, gates, bases.map(({ chain }) => chain!.policy)]);
  const entries = bases.flatMap(({ chain: base }, index) => {
    const name = `${mirrorPrefix}-${index}`;
    const verdict = `${name}-verdict`;
    const rule = (chain: string, expr: readonly object[]) => ({
      rule: { ...target, chain, expr, comment: fingerprint },
    });
    return [
      { chain: { ...target, name: verdict } },
      { chain: { ...target, name, type: "filter", hook: "prerouting", prio: mirrorPriority, policy: "accept" } },
      rule(verdict, [{ jump: { target: base!.name } }]),
      rule(verdict, [{ [base!.policy ?? "accept"]: null }]),
      ...gates.map((gate) => rule(name, [...gate, { goto: { target: verdict } }])),
    ];
  });
  const refuses = /"drop"/.test(JSON.stringify([copies, bases]));
  const commands = refuses && gates.length > 0 ? [...copies, ...entries].map((add) => ({ add })) : [];
  return { commands, fingerprint, named: namedPortsOf([...kept]) };
}

/** Any text in an object counts as a possible name of a chain, set or other object. */
function reachableFrom(roots: readonly NftObject[], listing: readonly NftObject[]): ReadonlySet<NftObject> {
  const fieldsOf = (object: NftObject): NftFields => Object.values(object)[0]!;
  const referable = listing.filter((each) => !each["table"] && !each["rule"] && !fieldsOf(each).hook);
  const byName = Map.groupBy(referable, (each) => fieldsOf(each).name);
  const rules = Map.groupBy(listing, ({ rule }) => rule?.chain);
  const kept = new Set(roots);
  for (const object of kept) {
    const { name, expr, elem } = fieldsOf(object);
    const words = JSON.stringify([expr, elem]).matchAll(/"@?((?:[^"\\]|\\.)*)"/g);
    const used = object["chain"] ? (rules.get(name) ?? []) : words.flatMap(([, word]) => byName.get(word) ?? []);
    for (const each of used) kept.add(each);
  }
  return kept;
}

function gatesOf(published: PublishedPorts): readonly (readonly object[])[] {
  const { clusterCidr } = published;
  const match = (left: object, op: string, right: unknown) => ({ match: { left, op, right } });
  const field = (protocol: string, name: string) => ({ payload: { protocol, field: name } });
  const ip = clusterCidr.family === "IPv4" ? "ip" : "ip6";
  const groups = Map.groupBy(portsOfFamily(published), ({ protocol, address }) => `${protocol} ${address}`);
  return Array.from(groups.values(), (ports) => [
    match({ ct: { key: "state" } }, "in", "new"),
    match({ meta: { key: "iifname" } }, "!=", "lo"),
    match(field(ip, "saddr"), "!=", { prefix: { addr: formatIp(clusterCidr), len: clusterCidr.prefixLength } }),
    match(field(ports[0]!.protocol, "dport"), "==", { set: [...new Set(ports.map(({ number }) => number))] }),
    ports[0]!.address
      ? match(field(ip, "daddr"), "==", ports[0]!.address)
      : match({ fib: { result: "type", flags: ["daddr"] } }, "==", "local"),
  ]);
}

function namedPortsOf(objects: readonly NftObject[]): readonly PortRange[] {
  const rangesIn = (value: unknown): readonly PortRange[] => {
    if (typeof value === "number") return [[value, value]];
    if (typeof value === "string") return rangesIn(objects.find(({ set }) => `@${set?.name}` === value)?.["set"]!.elem);
    const { range } = (value ?? {}) as { readonly range?: PortRange };
    return range ? [range] : Object.values(value ?? {}).flatMap(rangesIn);
  };
  type Statement = { readonly match?: { readonly left: object; readonly op: string; readonly right: unknown } };
  return objects
    .flatMap(({ rule }): readonly Statement[] =>
      rule?.expr?.some((each) => "drop" in each || "reject" in each) ? [] : (rule?.expr ?? []),
    )
    .flatMap(({ match }) =>
      match?.op !== "!=" && /"dport"/.test(JSON.stringify(match?.left)) ? rangesIn(match!.right) : [],
    )
    .filter(([from, to]) => Number.isInteger(from) && Number.isInteger(to));
}
