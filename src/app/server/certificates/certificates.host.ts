/** Loads or issues a server's certificates, covering every name and address that clients use to reach it. */
import { existsSync } from "node:fs";
import { DynamicCertificates, type ServerRenewalContext } from "#cluster/certificates/index.ts";
import { addressAt, cidrsOf, equalJson, isIp, type World } from "#lib/base/index.ts";
import {
  type ClusterPki,
  loadOrCreateClusterPki,
  openPkiDirectory,
  type PkiDirectory,
  sharedPkiFiles,
} from "#lib/pki/index.ts";
import { Quarantine } from "#lib/scrub/io.ts";
import type { NodeRecord } from "#store/cluster/index.ts";
import { peerCertificate } from "#store/member/index.ts";
import type { Storage } from "#store/mvcc/index.ts";
import { nodeIdentity } from "../../common/node.ts";
import { defineHostComponent, startedComponent } from "../../components/component.ts";
import type { NodeIdentity } from "../../config/data-directory/node-identity.ts";
import { dataPaths } from "../../config/data-directory/paths.ts";
import {
  type NodeAddressPlan,
  chooseAddresses,
  clusterIpFamilies,
  localAddress,
} from "../../config/network/addresses.ts";
import type { NodeConfig } from "../../config/node-config.ts";
import { earlyPodNetwork } from "../membership/pod-network.ts";

export const certificates = defineHostComponent({
  name: "certificates",
  runsIn: "agent",
  needs: { identity: nodeIdentity },
  async start({ world, config, paths, identity }) {
    const lost = existsSync(paths.storeRecord) ? sharedPkiFiles.filter((name) => !directoryOf(config).has(name)) : [];
    const pki = await loadPki({ world, config, identity, addresses: chooseAddresses(config) }, []);
    // Only a single server generates lost CAs again.
    if (lost.length > 0) {
      const damage = `lost ${lost.join(", ")}; workers and users need new credentials`;
      new Quarantine(world, paths.quarantine).report({ path: paths.pki, damage, source: "reissue" });
    }
    return startedComponent(new DynamicCertificates(pki));
  },
});

/**
 * Provides the addresses that the server starts with. A machine without its own address uses its pod network address,
 * which requires reissuing some certificates.
 */
export const initialServerAddresses = defineHostComponent({
  name: "addresses",
  runsIn: "agent",
  needs: { identity: nodeIdentity, early: earlyPodNetwork, certificates },
  async start({ world, config, paths, print, identity, early, certificates }) {
    const ofMachine = chooseAddresses(config);
    const addresses = early?.addresses ?? ofMachine;
    if (!equalJson(addresses, ofMachine))
      certificates.replace(await loadPki({ world, config, identity, addresses }, []));
    print("node", `${config.nodeName} at ${addresses.internal.join(" and ")}`);
    print("data", paths.root);
    return startedComponent(addresses);
  },
});

/** The inputs that determine the names in the certificates. */
interface CertificateSubject {
  readonly world: World;
  readonly config: NodeConfig;
  readonly identity: NodeIdentity;
  readonly addresses: NodeAddressPlan;
}

export function createServerRenewalContext(
  storage: Storage,
  live: DynamicCertificates,
  subject: CertificateSubject,
): ServerRenewalContext {
  const { world, config } = subject;
  return {
    world,
    storage,
    nodeName: config.nodeName,
    directory: directoryOf(config),
    repairs: new Quarantine(world, dataPaths(config.dataDirectory).quarantine),
    certificates: live,
    load: (nodes) => loadPki(subject, nodes),
  };
}

const directoryOf = ({ dataDirectory }: NodeConfig): PkiDirectory => openPkiDirectory(dataPaths(dataDirectory).pki);

/** Workers forward connections to the API server, so its certificate must also cover the names of all `nodes`. */
function loadPki(
  { world, config, identity, addresses }: CertificateSubject,
  nodes: readonly NodeRecord[],
): Promise<ClusterPki> {
  const names = ["kubernetes", "kubernetes.default", "kubernetes.default.svc"];
  const { clusterId, memberId } = identity.cluster;
  // One DNS name or load balancer usually fronts all servers, so each certificate includes the other servers' extra
  // names.
  const given = [config, ...nodes.filter(({ name }) => name !== config.nodeName)].flatMap(
    ({ tlsNames = [], externalAddresses = [] }) => [...tlsNames, ...externalAddresses],
  );
  return loadOrCreateClusterPki({
    directory: directoryOf(config),
    nodeName: config.nodeName,
    apiServerNames: {
      dnsNames: unique([
        ...names,
        `kubernetes.default.svc.${config.clusterDomain}`,
        "localhost",
        config.nodeName,
        ...nodes.map(({ name }) => name),
        ...given.filter((name) => !isIp(name)),
      ]),
      ipAddresses: unique([
        "127.0.0.1",
        addressAt(cidrsOf(config.serviceCidr)[0]!, 1),
        ...addresses.internal,
        addresses.node,
        localAddress(config),
        ...(clusterIpFamilies(config).includes("IPv6") ? ["::1"] : []),
        ...nodes.flatMap(({ address, endpoint }) => [address, endpoint]),
        ...given.filter(isIp),
        identity.cluster.apiAddress?.address ?? "",
      ]),
    },
    kubeletAddresses: unique([addresses.advertise, addresses.node]),
    etcdAddresses: unique(["127.0.0.1", config.etcdListen.address, addresses.advertise]),
    peer: memberId === 0 ? undefined : peerCertificate({ clusterId, memberId }),
    nowMs: world.clock.now(),
    isInCluster: identity.cluster.servers.some(({ name }) => name !== config.nodeName),
  });
}

function unique(values: readonly string[]): readonly string[] {
  return [...new Set(values)].filter((value) => value !== "");
}
