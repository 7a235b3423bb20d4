/**
 * The containers of a local cluster, and its entries in the user's kubeconfig
 * (docs/internals/nodes.md#nodes-in-containers). Pure.
 */
import type { ContainerCreateOptions } from "dockerode";
import { dumpYaml, parseYamlDocuments } from "#api/index.ts";
import { UsageError } from "#cli/index.ts";
import { localPortsAnnotation, pathOnNode, sharedDirectoriesAnnotation } from "#features/compose/api/index.ts";
import { localhostClientsAnnotation } from "#features/ingress/api/index.ts";
import { isJsonObject, type JsonObject } from "#lib/base/index.ts";

export interface LocalCluster {
  readonly name: string;
  readonly image: string;
  /** For example `172.18.0.0/16`. */
  readonly subnet: string;
  /** Host ports, published on 127.0.0.1. */
  readonly apiPort: number;
  readonly httpPort: number;
  readonly httpsPort: number;
  readonly otherPorts: readonly number[];
  /** Host directories, each mounted in the nodes at its `pathOnNode`. */
  readonly sharedDirectories: readonly string[];
}

/** Label on all containers, volumes and networks of a cluster. Its value is the cluster name. */
export const clusterLabel = "kubun.dev/local-cluster";

/** Returns the name of the cluster's network and context. Node names append a number. */
export const prefixedClusterName = (name: string): string => `kubun-${name}`;

/** Addresses are static, so that servers find each other after Docker restarts. The gateway has the first address. */
export function localNodeAddress({ subnet }: Pick<LocalCluster, "subnet">, number: number): string {
  return subnet.replace(/(\d+)\/\d+$/, (_, last: string) => String(Number(last) + 1 + number));
}

export const nodeRestartPolicy = { Name: "unless-stopped" };

/** Missing from dockerode's types. */
const ownCgroups = { CgroupnsMode: "private" };

/** Node 1 bootstraps the cluster and publishes the ports. The other nodes need a join token. */
export function nodeContainerOptions(cluster: LocalCluster, number: number, token?: string): ContainerCreateOptions {
  const { apiPort, httpPort, httpsPort, otherPorts, sharedDirectories } = cluster;
  const network = prefixedClusterName(cluster.name);
  const name = `${network}-${number}`;
  const Labels = { [clusterLabel]: cluster.name };
  const ports =
    number === 1 ? [[6443, apiPort], ...[httpPort, httpsPort, ...otherPorts].map((port) => [port, port])] : [];
  const start = token === undefined ? ["up"] : ["join", localNodeAddress(cluster, 1)];
  return {
    name,
    Hostname: name,
    Image: cluster.image,
    Labels,
    Entrypoint: ["/usr/bin/agent", "init", "node"],
    // Pass the token in the environment, because other users of the machine can read the arguments of processes in
    // containers.
    Env: token === undefined ? [] : [`KUBUN_TOKEN=${token}`],
    Cmd: [...start, "--http-port", String(httpPort), "--https-port", String(httpsPort)],
    ExposedPorts: Object.fromEntries(ports.map(([inner]) => [`${inner}/tcp`, {}])),
    HostConfig: {
      Privileged: true,
      Init: true,
      ...ownCgroups,
      RestartPolicy: nodeRestartPolicy,
      LogConfig: { Type: "json-file", Config: { "max-size": "10m", "max-file": "2" } },
      // Makes a container restart behave like a reboot.
      Tmpfs: { "/run": "exec,dev,suid" },
      Mounts: [
        // The pods' overlay mounts cannot be nested in the container's overlay file system.
        { Type: "volume", Source: name, Target: "/var/lib/kubun", VolumeOptions: { Labels } as never },
        ...sharedDirectories.map((path) => ({ Type: "bind" as const, Source: path, Target: pathOnNode(path) })),
      ],
      NetworkMode: network,
      PortBindings: Object.fromEntries(
        ports.map(([inner, outer]) => [`${inner}/tcp`, [{ HostIp: "127.0.0.1", HostPort: String(outer) }]]),
      ),
    },
    NetworkingConfig: {
      EndpointsConfig: { [network]: { IPAMConfig: { IPv4Address: localNodeAddress(cluster, number) } } },
    },
  };
}

/** Docker Desktop forwards published ports from this address, and Docker Engine from the network's gateway. */
const dockerDesktopGateway = "192.168.65.1";

/**
 * Tells `agent compose` which host directories the first node can see and which of its ports are published, and tells
 * the HTTP proxy where the host's requests come from.
 */
export const firstNodePatch = ({ subnet, sharedDirectories, httpPort, httpsPort, otherPorts }: LocalCluster) => ({
  metadata: {
    annotations: {
      [localhostClientsAnnotation]: [localNodeAddress({ subnet }, 0), dockerDesktopGateway].join(),
      [localPortsAnnotation]: [httpPort, httpsPort, ...otherPorts].join(),
      ...(sharedDirectories.length > 0 && { [sharedDirectoriesAnnotation]: sharedDirectories.join("\n") }),
    },
  },
});

const sections = ["clusters", "users", "contexts"] as const;
type Kubeconfig = JsonObject & Partial<Record<(typeof sections)[number], readonly JsonObject[] | null>>;

/**
 * Treats an empty file as an empty kubeconfig. Throws UsageError for an invalid file, because rewriting that file would
 * lose data.
 */
export function parseKubeconfig(path: string, text: string): Kubeconfig {
  const isList = (value: unknown) =>
    value === undefined || value === null || (Array.isArray(value) && value.every(isJsonObject));
  try {
    const [config = { apiVersion: "v1", kind: "Config" }, ...more] = parseYamlDocuments(text);
    if (more.length === 0 && isJsonObject(config) && sections.every((each) => isList(config[each]))) return config;
  } catch {
    // The message below says what to do.
  }
  throw new UsageError(`${path} is not a valid kubeconfig; fix it, or specify another file with --kubeconfig`);
}

/** Returns the text of `config` with the cluster as its current context. `own` is the kubeconfig of a node. */
export function withCluster(
  config: Kubeconfig,
  own: Kubeconfig,
  { name, apiPort }: Pick<LocalCluster, "name" | "apiPort">,
): string {
  const entry = prefixedClusterName(name);
  const others = withoutEntries(config, entry);
  const cluster = { ...(own.clusters![0]!["cluster"] as JsonObject), server: `https://127.0.0.1:${apiPort}` };
  return dumpYaml({
    ...others,
    clusters: [...others.clusters!, { name: entry, cluster }],
    users: [...others.users!, { name: entry, user: own.users![0]!["user"] }],
    contexts: [...others.contexts!, { name: entry, context: { cluster: entry, user: entry } }],
    "current-context": entry,
  });
}

/** Returns undefined if `config` lacks the cluster. Never selects another context, which could be production. */
export function withoutCluster(config: Kubeconfig, name: string): string | undefined {
  const entry = prefixedClusterName(name);
  if (!config.contexts?.some((each) => each["name"] === entry)) return undefined;
  return dumpYaml({
    ...withoutEntries(config, entry),
    ...(config["current-context"] === entry && { "current-context": "" }),
  });
}

const withoutEntries = (config: Kubeconfig, entry: string): Kubeconfig => ({
  ...config,
  ...Object.fromEntries(
    sections.map((section) => [section, (config[section] ?? []).filter((each) => each["name"] !== entry)]),
  ),
});
