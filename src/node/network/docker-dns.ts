/** Makes cluster DNS answer at 127.0.0.11, the address that configuration files written for Docker use. */
import { closeSync, openSync } from "node:fs";
import { ipFamilyOf, ipBytes, loopbackNetworks } from "#lib/base/index.ts";
import { inNetworkNamespace } from "#lib/linux/io.ts";
import { nft, NftBatch, NftSocket, writeSysctl } from "#lib/netlink/index.ts";

const table = "kubun-docker-dns";
const dockerDnsAddress = "127.0.0.11";

/**
 * Adds NAT rules to the pod's own network namespace. Unlike a listener there, they leave port 53 free for the pod, and
 * work while the kubelet is down. Idempotent. Does nothing for an IPv6 `server`, which NAT cannot reach from IPv4.
 */
export function redirectDockerDns(netnsPath: string, server: string): void {
  if (ipFamilyOf(server) !== "IPv4") return;
  const netnsFd = openSync(netnsPath, "r");
  try {
    inNetworkNamespace(netnsFd, () => {
      using socket = new NftSocket("IPv4");
      if (socket.table(table) === undefined) socket.commit(tableFor(server));
      // The query leaves through eth0 while its source is still 127.0.0.1.
      writeSysctl("net/ipv4/conf/all/route_localnet", "1");
    });
  } finally {
    closeSync(netnsFd);
  }
}

function tableFor(server: string): NftBatch {
  const { first } = nft.registers;
  const isTo = (address: string) => [
    nft.loadAddress("IPv4", "destination", first),
    nft.compare(first, "==", ipBytes(address)),
  ];
  const batch = new NftBatch("IPv4").addTable(table);
  // With route_localnet, a neighbor on any interface could reach or impersonate the pod's loopback (CVE-2020-8558).
  // This chain runs before NAT, where DNS responses do not have loopback addresses yet.
  batch.addChain(table, "guard", { type: "filter", hook: "prerouting", priority: -300 });
  batch.addRule(table, "guard", [
    nft.loadMeta("iifname", first),
    nft.nameMatches(first, "lo", { exact: true }),
    nft.verdict({ type: "accept" }),
  ]);
  for (const side of ["source", "destination"] as const) {
    batch.addRule(table, "guard", [...nft.inNetwork(side, "==", loopbackNetworks.IPv4), nft.verdict({ type: "drop" })]);
  }
  batch.addChain(table, "output", { type: "nat", hook: "output", priority: -100 });
  for (const protocol of ["udp", "tcp"] as const) {
    batch.addRule(table, "output", [
      ...isTo(dockerDnsAddress),
      ...nft.isForPort(protocol, 53, first),
      nft.immediate(first, ipBytes(server)),
      nft.destinationNat("IPv4", { address: first }),
    ]);
  }
  batch.addChain(table, "postrouting", { type: "nat", hook: "postrouting", priority: 100 });
  return batch.addRule(table, "postrouting", [...isTo(server), nft.masquerade()]);
}
