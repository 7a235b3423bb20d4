/** Divides a cluster CIDR into equally sized node CIDRs. Pure. The cost is independent of the number of nodes. */

import { addressBits, type Cidr, cidrSize, formatCidr, maskedCidr, parseCidr } from "#lib/base/index.ts";

export class CidrPool {
  readonly #cluster: Cidr;
  readonly #nodePrefixLength: number;
  /** Number of ranges. `#size` is the number of addresses in each. */
  readonly #count: number;
  readonly #size: bigint;
  /** Nodes by range index. A range can have several holders, because nodes can register with preassigned CIDRs. */
  readonly #holders = new Map<number, Set<string>>();
  readonly #held = new Map<string, readonly number[]>();
  /** All ranges below this index are taken. */
  #lowest = 0;

  /** Throws if the node prefix does not fit the cluster CIDR, which is a configuration error. */
  constructor(cluster: Cidr, nodePrefixLength: number) {
    if (nodePrefixLength < cluster.prefixLength || nodePrefixLength > addressBits[cluster.family]) {
      throw new TypeError(`cannot allocate /${nodePrefixLength} ranges from ${formatCidr(cluster)}`);
    }
    this.#cluster = cluster;
    this.#nodePrefixLength = nodePrefixLength;
    this.#count = 2 ** (nodePrefixLength - cluster.prefixLength);
    this.#size = cidrSize({ ...cluster, prefixLength: nodePrefixLength });
  }

  /** Assigns the lowest free range to the node. Returns undefined if there is none. */
  take(node: string): string | undefined {
    while (this.#holders.has(this.#lowest)) this.#lowest += 1;
    if (this.#lowest >= this.#count) return undefined;
    const value = this.#cluster.value + BigInt(this.#lowest) * this.#size;
    const range = formatCidr({ ...this.#cluster, value, prefixLength: this.#nodePrefixLength });
    this.hold(node, [range]);
    return range;
  }

  /** Replaces the ranges held by the node. Ranges of the other IP family are ignored. */
  hold(node: string, ranges: readonly string[]): void {
    for (const index of this.#held.get(node) ?? []) {
      const holders = this.#holders.get(index)!;
      holders.delete(node);
      if (holders.size > 0) continue;
      this.#holders.delete(index);
      this.#lowest = Math.min(this.#lowest, index);
    }
    const indexes = ranges.flatMap((each) => this.#indexesOf(each));
    if (indexes.length === 0) this.#held.delete(node);
    else this.#held.set(node, indexes);
    for (const index of indexes) {
      const holders = this.#holders.get(index);
      if (holders) holders.add(node);
      else this.#holders.set(index, new Set([node]));
    }
  }

  /** Returns the indexes of all ranges that overlap the given CIDR. */
  #indexesOf(text: string): readonly number[] {
    const range = parseCidr(text);
    if (range?.family !== this.#cluster.family) return [];
    const start = maskedCidr(range).value - this.#cluster.value;
    const end = start + cidrSize(range) - 1n;
    if (end < 0n) return [];
    const first = Math.max(0, Number(start / this.#size));
    const last = Math.min(this.#count - 1, Number(end / this.#size));
    return Array.from({ length: Math.max(0, last - first + 1) }, (_, offset) => first + offset);
  }
}
