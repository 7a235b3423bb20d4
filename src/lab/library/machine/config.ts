/** The configuration and the `node.json` of a simulated machine. */
import type { NodeConfig, NodeFile } from "#app/public.ts";
import { formatVersions } from "#lib/base/index.ts";
import { type Peer, simulatedNetworkSettings } from "./context.ts";

/** The defaults of `agent up`, limited to the settings that simulated components read. */
export const defaultConfig = {
  dataDirectory: "/var/lib/kubun",
  runtime: "embedded",
  isApiOnly: false,
  datastore: undefined,
  scheduler: undefined,
  podCidr: simulatedNetworkSettings.podCidr,
  serviceCidr: simulatedNetworkSettings.serviceCidr,
  dnsAddress: simulatedNetworkSettings.dnsAddress,
  clusterDomain: simulatedNetworkSettings.clusterDomain,
  nodePorts: simulatedNetworkSettings.nodePorts,
  apiPort: simulatedNetworkSettings.apiPort,
  kubeletPort: simulatedNetworkSettings.kubeletPort,
  peerPort: 2380,
  httpPort: 80,
  httpsPort: 443,
  etcdListen: { address: "127.0.0.1", port: 2379 },
  externalAddresses: [],
  tlsNames: [],
  taints: [],
  maxVoters: 5,
  replaceAfterMs: 300_000,
  snapshotLocation: undefined,
  admissionConfigFile: undefined,
  enabledAdmissionPlugins: [],
  disabledAdmissionPlugins: [],
  podNetwork: "auto",
  notReadyTolerationSeconds: undefined,
  unreachableTolerationSeconds: undefined,
} satisfies Partial<NodeConfig>;

/** Reading a setting that the simulation lacks throws, because `undefined` would silently change behavior. */
export function simulatedNodeConfig({ name, address }: Peer, labels: NodeConfig["labels"] = {}): NodeConfig {
  const config: Partial<NodeConfig> = {
    ...defaultConfig,
    nodeName: name,
    labels,
    preferredAddresses: [address],
    role: "voter",
    disabled: new Set(["etcd", "volume-snapshots"]),
    snapshotSchedule: "off",
    // The library lets Services use any external IP.
    externalIpRanges: undefined,
  };
  return new Proxy(config as NodeConfig, {
    get(_, key: keyof NodeConfig) {
      if (key in config) return config[key];
      throw new Error(`add the setting ${key} to the configuration of simulated machines`);
    },
  });
}

/**
 * Returns `node.json` for the first boot. With several servers, none is the founder, so each must request its pod CIDR
 * from the leader, as a server does after a join or a restore.
 */
export function firstNodeFile(machine: Peer, serverCount: number): NodeFile {
  const { podCidr, serviceCidr, dnsAddress, clusterDomain, nodePorts, apiPort, runtime } = defaultConfig;
  return {
    format: formatVersions.dataDirectory.writes,
    nodeName: machine.name,
    podCidr,
    serviceCidr,
    runtime,
    dnsAddress,
    apiPort,
    dataplane: false,
    server: "",
    cluster: {
      clusterId: "simulated",
      role: machine.isServer ? "server" : "worker",
      memberId: machine.isServer ? machine.id : 0,
      clusterInit: machine.isServer && serverCount === 1,
      settings: { podCidr, serviceCidr, dnsAddress, clusterDomain, nodePorts },
      servers: [],
    },
  };
}
