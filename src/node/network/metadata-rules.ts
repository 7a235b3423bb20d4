/**
 * The chains that keep pods from the cloud's metadata service. A drop is final in nf_tables, so no NetworkPolicy can
 * override it. Pure.
 */
import { type Cidr, cidrContains, cidrOf, cloudMetadataAddresses, hostCidr } from "#lib/base/index.ts";
import { type Expression, nft, type NftBatch } from "#lib/netlink/index.ts";

export interface MetadataRules {
  readonly table: string;
  /** The cluster's pod CIDR. */
  readonly clusterCidr: Cidr;
  /** The addresses of the pods that may reach the metadata service. */
  readonly metadataClients?: readonly string[];
}

/** Not in `cloudMetadataAddresses`, which no endpoint may have, because many clusters use fd00:42:: for their pods. */
const scalewayAddress = "fd00:42::42";
const chains = { base: "metadata", clients: "metadata-clients" } as const;
const accept = nft.verdict({ type: "accept" });

export function addMetadataChains(batch: NftBatch, rules: MetadataRules, isFromPod: readonly Expression[]): void {
  const { table, clusterCidr } = rules;
  setMetadataClients(batch, rules);
  // After destination NAT, so that no Service leads there either.
  batch.addChain(table, chains.base, { type: "filter", hook: "prerouting", priority: 0 });
  // Azure's load balancers probe pods from a metadata address, and need the replies.
  batch.addRule(table, chains.base, [...nft.connectionIs("state", nft.ctState.established, 8), accept]);
  for (const address of [...cloudMetadataAddresses, scalewayAddress]) {
    const host = cidrOf(hostCidr(address));
    if (host.family !== batch.family || cidrContains(clusterCidr, host)) continue;
    const jump = nft.verdict({ type: "jump", chain: chains.clients });
    batch.addRule(table, chains.base, [...nft.inNetwork("destination", "==", host), ...isFromPod, jump]);
  }
}

export function setMetadataClients(batch: NftBatch, { table, metadataClients = [] }: MetadataRules): void {
  const add = (...rule: Expression[]) => batch.addRule(table, chains.clients, rule);
  batch.addChain(table, chains.clients).flushChain(table, chains.clients);
  // On some clouds, the same address is the resolver.
  for (const protocol of ["udp", "tcp"] as const) add(...nft.isForPort(protocol, 53, 8), accept);
  for (const address of metadataClients) add(...nft.inNetwork("source", "==", cidrOf(hostCidr(address))), accept);
  add(nft.counter(), nft.verdict({ type: "drop" }));
}
