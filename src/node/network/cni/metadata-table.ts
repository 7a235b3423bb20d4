/** Keeps pods from the cloud's metadata service when a CNI plugin owns the pod network, and kubun has no other table. */
import { canonicalIpsOf, type Cidr } from "#lib/base/index.ts";
import { nft, NftBatch, NftSocket } from "#lib/netlink/index.ts";
import { addMetadataChains } from "../metadata-rules.ts";

const table = "kubun-metadata";

/** The table of one IP family. Its methods throw netlink errors. */
export class MetadataTable {
  readonly #clusterCidr: Cidr;

  constructor(clusterCidr: Cidr) {
    this.#clusterCidr = clusterCidr;
  }

  /** @param clients the pod addresses, of either family, that may reach the metadata service */
  replace(clients: readonly string[]): void {
    const clusterCidr = this.#clusterCidr;
    const batch = this.#deletion().addTable(table);
    const rules = { table, clusterCidr, metadataClients: canonicalIpsOf(clients, clusterCidr.family) };
    addMetadataChains(batch, rules, nft.inNetwork("source", "==", clusterCidr));
    using socket = new NftSocket(clusterCidr.family);
    socket.commit(batch);
  }

  exists(): boolean {
    using socket = new NftSocket(this.#clusterCidr.family);
    return socket.table(table) !== undefined;
  }

  destroy(): void {
    if (!this.exists()) return;
    using socket = new NftSocket(this.#clusterCidr.family);
    socket.commit(this.#deletion());
  }

  #deletion(): NftBatch {
    return new NftBatch(this.#clusterCidr.family).addTable(table).deleteTable(table);
  }
}
