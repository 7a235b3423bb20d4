/**
 * Lets the kernel record the pod network addresses that this node sends packets to. The table issues no verdicts, so it
 * works with both the nf_tables and iptables dataplanes.
 */
import { type Cidr, formatIpBytes, type IpAddress, parseIp } from "#lib/base/index.ts";
import { nft, NftBatch, NftSocket } from "#lib/netlink/index.ts";

const table = "kubun-destinations";
const set = "recent";
const timeoutMs = 1_000;
/** While the set is full, the kernel records no further addresses. */
const addressesMax = 2_048;
/** Expired elements are not listed, but take up room until the kernel collects them. */
const addressesListedMax = 256;
/** After destination NAT, which has chosen the endpoint. */
const priority = 300;

export class RecentDestinations implements Disposable {
  readonly #clusterCidr: Cidr;
  #socket: NftSocket | undefined;

  constructor(clusterCidr: Cidr) {
    this.#clusterCidr = clusterCidr;
  }

  /**
   * Returns the destinations of the last second outside `ownCidr`, or `"overflow"` if some may be missing. Creates the
   * table if it does not exist.
   */
  read(ownCidr: Cidr): readonly IpAddress[] | "overflow" {
    const isFirst = this.#socket === undefined;
    const socket = (this.#socket ??= new NftSocket(ownCidr.family));
    const elements = isFirst ? [] : socket.elements(table, set);
    if (isFirst || (elements.length === 0 && !socket.table(table))) socket.commit(this.#tableBatch(ownCidr));
    return elements.length > addressesListedMax ? "overflow" : elements.map(({ key }) => parseIp(formatIpBytes(key))!);
  }

  /** Deletes the table, even if another process has created it. */
  destroy(): void {
    const { family } = this.#clusterCidr;
    using socket = new NftSocket(family);
    socket.commit(new NftBatch(family).addTable(table).deleteTable(table));
  }

  /** Leaves the table in place. */
  [Symbol.dispose](): void {
    this.#socket?.[Symbol.dispose]();
  }

  #tableBatch(ownCidr: Cidr): NftBatch {
    const { family } = ownCidr;
    const { first } = nft.registers;
    return new NftBatch(family)
      .addTable(table)
      .deleteTable(table)
      .addTable(table)
      .addSet(table, set, { key: ["address"], dynamic: { sizeMax: addressesMax } })
      .addChain(table, "postrouting", { type: "filter", hook: "postrouting", priority })
      .addRule(table, "postrouting", [
        ...nft.inNetwork("destination", "==", this.#clusterCidr),
        ...nft.inNetwork("destination", "!=", ownCidr),
        nft.loadAddress(family, "destination", first),
        // Unlike `update`, `add` only reads the set for all but one packet per second.
        nft.changeSet({ set, operation: "add", key: first, timeoutMs }),
      ]);
  }
}
