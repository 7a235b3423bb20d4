/**
 * Resolves names outside the cluster domain: node names, and the DNSConfig's host entries, rewrites and forwarding
 * zones. An exact entry takes precedence, then a node name, then the wildcard or zone with the longest domain.
 */
import type { DNSConfigSpec } from "#api/index.ts";
import {
  addressRecord,
  type NameAndType,
  type Resolution,
  resolveName,
  addressFromPtrName,
  type Zone,
} from "./answers.ts";
import { type DnsAnswer, type DnsRecord, recordTypes } from "./wire.ts";

export interface NodeNames {
  /** Returns an empty list for an unknown node. */
  addressesOf(nodeName: string): readonly string[];
  nameAt(address: string): string | undefined;
}

export type CustomResolution =
  | Resolution
  /** Answer with the records of `target`, under the queried name. */
  | { readonly type: "rewrite"; readonly target: string }
  /** Forward the query, and use `answer` if the upstream servers do not know the name. */
  | { readonly type: "fallback"; readonly answer: DnsAnswer };

type Entry = { readonly addresses: readonly string[] } | { readonly to: string };

export interface CustomDnsRecordsOptions {
  readonly zone: Zone;
  readonly nodes: NodeNames;
  /** Must contain only valid entries (see `checkDnsConfig`). */
  readonly config: Required<DNSConfigSpec>;
  /** The host's search domains. Pods try most names with these suffixes before the name itself. */
  readonly searches: readonly string[];
}

const forward: Resolution = { type: "forward" };
export const nxdomainAnswer: DnsAnswer = { code: "NXDOMAIN", authoritative: true, answers: [] };
const nameLengthMax = 253;

export class CustomDnsRecords {
  readonly #options: CustomDnsRecordsOptions;
  readonly #exact = new Map<string, Entry>();
  /** Keyed by the domain after `*.`. */
  readonly #wildcards = new Map<string, Entry>();
  readonly #zones: ReadonlySet<string>;
  readonly #hostsAt = new Map<string, string>();
  readonly #clusterLabels: string;

  constructor(options: CustomDnsRecordsOptions) {
    const { forward: zones, hosts, rewrites } = options.config;
    this.#options = options;
    this.#clusterLabels = `.${options.zone.domain}.`;
    this.#zones = new Set(zones.map(({ zone }) => zone));
    const add = (name: string, entry: Entry) =>
      name.startsWith("*.") ? this.#wildcards.set(name.slice(2), entry) : this.#exact.set(name, entry);
    for (const host of hosts) add(host.name, host);
    for (const rewrite of rewrites) add(rewrite.from, rewrite);
    for (const { name, addresses } of hosts.toReversed()) {
      if (!name.startsWith("*.")) for (const address of addresses) this.#hostsAt.set(address, name);
    }
  }

  /** The target of a rewrite is never rewritten again, so entries cannot form a loop. */
  resolve(question: NameAndType, isRewritten = false): CustomResolution {
    const { zone, nodes } = this.#options;
    const { name } = question;
    const own = resolveName(question, zone);
    if (own.type !== "forward") return own;
    const exact = this.#exact.get(name);
    if (exact !== undefined && !(isRewritten && "to" in exact)) return this.#apply(exact, "", question);
    const ofNode = nodes.addressesOf(name);
    if (ofNode.length > 0) {
      const answer = this.#addresses(ofNode, question);
      // A node chooses its own name when it joins, and must not be able to hijack a public domain name.
      return name.includes(".") ? { type: "fallback", answer } : { type: "answer", ...answer };
    }
    if (name.includes(this.#clusterLabels) && this.#typedName(name)?.endsWith(`.${zone.domain}`))
      return { type: "answer", ...nxdomainAnswer };
    return this.#reverse(question) ?? this.#wildcard(question, isRewritten) ?? forward;
  }

  /**
   * Returns whether `name` is only a search-list expansion of a name that resolves without the host's name servers.
   * Such a query must not fail, because most resolvers abandon the whole search list at the first error.
   */
  isSearchStep(name: string): boolean {
    const typed = this.#typedName(name);
    if (typed === undefined) return false;
    const isInZone = [...this.#zones].some((zone) => `.${typed}`.endsWith(`.${zone}`));
    return isInZone || this.resolve({ name: typed, type: recordTypes.A }).type !== "forward";
  }

  /**
   * Returns whether `name` is an external name, as opposed to a reverse lookup or a lookup of a nonexistent Service.
   */
  isOutsideName(name: string): boolean {
    const labels = (this.#typedName(name) ?? name).split(".");
    const last = labels.at(-1)!;
    const isReverse = addressFromPtrName(name) !== undefined;
    return labels.length > 1 && !isReverse && last !== "svc" && !this.#options.zone.hasNamespace(last);
  }

  /** Strips the longest matching search domain from `name`. Returns undefined if none matches. */
  #typedName(name: string): string | undefined {
    const fitting = this.#options.searches.filter((domain) => name.endsWith(`.${domain}`));
    return fitting.length === 0 ? undefined : name.slice(0, -Math.max(...fitting.map(({ length }) => length)) - 1);
  }

  #wildcard(question: NameAndType, isRewritten: boolean): CustomResolution | undefined {
    const { name } = question;
    if (this.#wildcards.size === 0 || this.#zones.has(name)) return undefined;
    for (let dot = name.indexOf("."); dot >= 0; dot = name.indexOf(".", dot + 1)) {
      const domain = name.slice(dot + 1);
      const entry = this.#wildcards.get(domain);
      if (entry !== undefined && !(isRewritten && "to" in entry)) {
        return this.#isSearched(name, dot) ? undefined : this.#apply(entry, name.slice(0, dot), question);
      }
      if (this.#zones.has(domain)) return undefined;
    }
    return undefined;
  }

  /**
   * Returns whether the name is a search-list expansion that a wildcard must not match. With `search lan`, pods query
   * example.com.lan before example.com, so `*.lan` would capture every name.
   *
   * @param starLength number of characters that the `*` matches
   */
  #isSearched(name: string, starLength: number): boolean {
    const typed = this.#typedName(name);
    if (typed === undefined || typed.length > starLength) return false;
    return typed.includes(".") || this.#exact.has(typed) || this.#options.nodes.addressesOf(typed).length > 0;
  }

  /** `labels` is the text matched by the wildcard's `*`. */
  #apply(entry: Entry, labels: string, question: NameAndType): CustomResolution {
    if ("addresses" in entry) return { type: "answer", ...this.#addresses(entry.addresses, question) };
    const target = entry.to.startsWith("*") ? labels + entry.to.slice(1) : entry.to;
    if (target.length > nameLengthMax) return { type: "answer", ...nxdomainAnswer };
    const resolution = this.resolve({ name: target, type: question.type }, true);
    if (resolution.type !== "answer") return { type: "rewrite", target };
    const { code, answers, additional = [] } = resolution;
    return { type: "answer", code, authoritative: true, answers: renameRecords(answers, question), additional };
  }

  #addresses(addresses: readonly string[], question: NameAndType): DnsAnswer {
    const records = addresses.map((address) => addressRecord(question.name, address, this.#options.zone));
    return { code: "NOERROR", authoritative: true, answers: renameRecords(records, question) };
  }

  #reverse(question: NameAndType): Resolution | undefined {
    const { name } = question;
    const address = addressFromPtrName(name);
    const target = address && (this.#hostsAt.get(address) ?? this.#options.nodes.nameAt(address));
    if (!target) return undefined;
    const answers = renameRecords([{ name, ttl: this.#options.zone.ttl, type: "PTR", target }], question);
    return { type: "answer", code: "NOERROR", authoritative: true, answers };
  }
}

/** Returns the records of the queried type, renamed to the queried name. */
export function renameRecords(records: readonly DnsRecord[], { name, type }: NameAndType): DnsRecord[] {
  const numberOf = (record: DnsRecord) => (record.type === "raw" ? record.number : recordTypes[record.type]);
  return records
    .filter((record) => (type === recordTypes.ANY ? record.type !== "CNAME" : numberOf(record) === type))
    .map((record) => ({ ...record, name }));
}
