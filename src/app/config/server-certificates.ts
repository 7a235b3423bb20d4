/** The certificates of a server, with all names and addresses under which clients reach it. */
import { addressAt, cidrsOf } from "#lib/base/index.ts";
import { type ClusterPki, loadOrCreateClusterPki } from "#lib/pki/index.ts";
import type { NodeRecord } from "#store/cluster/index.ts";
import { peerCertificate } from "#store/member/index.ts";
import type { StartContext } from "../node.ts";
import { type Addresses, clusterFamilies, localAddress } from "./addresses.ts";

/** Certificates are checked so often while a node runs, also because its clock can be changed. */
export const renewalPeriodMs = 60_000;

/** `nodes`: workers forward connections to the API server, so clients may reach it under the name of any node. */
export function loadPki(
  { config, paths, world, node }: StartContext,
  addresses: Addresses,
  nodes: readonly NodeRecord[] = [],
): Promise<ClusterPki> {
  const names = ["kubernetes", "kubernetes.default", "kubernetes.default.svc"];
  const { clusterId, memberId } = node.cluster;
  return loadOrCreateClusterPki({
    directory: paths.pki,
    nodeName: config.nodeName,
    apiServerNames: {
      dnsNames: unique([
        ...names,
        `kubernetes.default.svc.${config.clusterDomain}`,
        "localhost",
        config.nodeName,
        ...nodes.map(({ name }) => name),
      ]),
      ipAddresses: unique([
        "127.0.0.1",
        addressAt(cidrsOf(config.serviceCidr)[0]!, 1),
        ...addresses.internal,
        addresses.node,
        localAddress(config),
        ...(clusterFamilies(config).includes("IPv6") ? ["::1"] : []),
        ...nodes.flatMap(({ address, endpoint }) => [address, endpoint]),
      ]),
    },
    kubeletAddresses: unique([addresses.advertise, addresses.node]),
    etcdAddresses: unique(["127.0.0.1", config.etcdListen.address, addresses.advertise]),
    peer: memberId === 0 ? undefined : peerCertificate({ clusterId, memberId }),
    nowMs: world.clock.now(),
    isInCluster: node.cluster.servers.some(({ name }) => name !== config.nodeName),
  });
}

function unique(values: readonly string[]): readonly string[] {
  return [...new Set(values)].filter((value) => value !== "");
}
