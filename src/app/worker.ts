/**
 * A worker: a node without an API server. Its own API port forwards connections to a server that answers, so the
 * clients on this node always use the same address.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { isReason } from "#api/index.ts";
import type { Client } from "#api/client/index.ts";
import { type Cancel, repeat } from "#lib/base/index.ts";
import { clusterPaths, type ServerList } from "#store/cluster/index.ts";
import { certificateSource } from "./certificates/certificate-source.ts";
import { chooseAddresses, listenAddresses, localServer } from "./config/addresses.ts";
import { serveControlSocket } from "./control/socket.ts";
import { ApiForwarder } from "./parts/api-forwarder.ts";
import { formatKubeconfig, writeKubeconfig } from "./config/kubeconfig.ts";
import { promotionFormat } from "./membership/cluster-call.ts";
import { leaveCluster } from "./membership/leave.ts";
import { keepWorkerCertificates, readWorkerPair, renewWorkerCertificates } from "./membership/worker-certificates.ts";
import type { StartContext } from "./node.ts";
import { writeNodeFile, writePrivate } from "./config/node-file.ts";
import { NodeParts, requestPodCidr } from "./parts/node-parts.ts";
import { firstNodeCidr } from "./parts/runtime.ts";
import { followUpgrades } from "./parts/upgrades.ts";
import { type ApiAccess, connectToApi } from "./processes/api-access.ts";

/** Interval between requests for the list of servers. */
const serversPeriodMs = 10_000;
const servedName = "kubernetes";

export async function startWorker(start: StartContext): Promise<void> {
  const { config, paths, world, node, parts, report } = start;
  const nodeParts = new NodeParts(start);
  report.onPart("node", `${config.nodeName}, a worker`);
  report.onPart("data", paths.root);
  // The pod network does not exist yet, so this is an address of the machine.
  const first = await openForwarder(start, listenAddresses(config, chooseAddresses(config))[0]!);
  parts.add("API port", () => first.close());
  report.onPart("API server", `${localServer(config)}, forwarded to ${node.cluster.servers.length} servers`);
  const certificates = {
    world,
    nodeName: config.nodeName,
    directory: paths.pki,
    source: certificateSource(localServer(config)),
  };
  await renewWorkerCertificates(certificates);
  const ca = readFileSync(join(paths.pki, "ca.crt"), "utf8");
  const accessOf = (name: string): ApiAccess => {
    const { certificate: cert, key } = readWorkerPair(paths.pki, name);
    return { type: "https", server: localServer(config), serverName: servedName, ca, cert, key };
  };
  const api = { kubelet: accessOf("kubelet"), proxy: accessOf("proxy"), dns: accessOf("dns") };
  const client = connectToApi(api.kubelet, "kubelet");

  const isReal = config.runtime !== "simulated" && !config.disabled.has("kubelet");
  const podCidr =
    node.nodePodCidr ?? (isReal ? await requestPodCidr(world, client, config) : firstNodeCidr(config.podCidr));
  const addresses = chooseAddresses(config, await nodeParts.prepare(podCidr));
  const rest = await Promise.all(
    listenAddresses(config, addresses)
      .slice(1)
      .map((address) => openForwarder(start, address)),
  );
  for (const forwarder of rest) parts.add("API port", () => forwarder.close());
  const control = serveControlSocket(paths.root, {
    images: nodeParts.images,
    processes: () => nodeParts.status(),
    rotateCertificates: async () => {
      const outcome = await renewWorkerCertificates(certificates, { isForced: true });
      if (typeof outcome === "object") throw new Error(outcome.problem);
      start.setRenewed();
    },
    supervisor: start.supervisor,
    leave: (request) =>
      leaveCluster(
        {
          world,
          parts,
          member: undefined,
          isRemoved: () => false,
          client: client,
          onLeft: start.setLeft,
        },
        request,
      ),
  });
  parts.add("control socket", () => control.close());
  writeNodeFile(paths.node, start.nodeFile());
  const kubelet = readWorkerPair(paths.pki, "kubelet");
  const user = `system:node:${config.nodeName}`;
  const server = localServer(config);
  writeKubeconfig(
    join(paths.root, "kubelet.kubeconfig"),
    formatKubeconfig({ server, ca, client: kubelet, user, context: "kubun" }),
  );

  const cancelRenewal = keepWorkerCertificates(certificates, { client, onRenewed: start.setRenewed });
  parts.add("renewal of certificates", async () => cancelRenewal());
  const servers = new ServerListUpdater(start, client, [first, ...rest]);
  parts.add("server list", () => servers.stop());
  await nodeParts.start({
    role: "worker",
    addresses,
    api,
    client: connectToApi(api.proxy, "agent"),
    tls: {
      ...readWorkerPair(paths.pki, "kubelet-server"),
      client: kubelet,
      apiServerCa: readFileSync(join(paths.pki, "kubelet-client-ca.crt"), "utf8"),
      clientCa: ca,
    },
  });
  const tls = () => ({ ca, cert: kubelet.certificate, key: kubelet.key });
  servers.onUpgrade = followUpgrades(start, { client, tls, processes: () => nodeParts.status() });
}

function openForwarder({ config, world, node }: StartContext, hostname: string): Promise<ApiForwarder> {
  return ApiForwarder.open({ world, hostname, port: config.apiPort, servers: node.cluster.servers });
}

/** Keeps the list of servers up to date, in the forwarders and in node.json. */
class ServerListUpdater {
  onUpgrade: (() => void) | undefined;
  readonly #start: StartContext;
  readonly #client: Client;
  readonly #forwarders: readonly ApiForwarder[];
  readonly #cancel: Cancel;
  #isStopped = false;
  #isRefused = false;

  constructor(start: StartContext, client: Client, forwarders: readonly ApiForwarder[]) {
    this.#start = start;
    this.#client = client;
    this.#forwarders = forwarders;
    this.#cancel = repeat(start.world.clock, serversPeriodMs, () => this.#ask());
  }

  stop(): Promise<void> {
    this.#isStopped = true;
    this.#cancel();
    return Promise.resolve();
  }

  async #ask(): Promise<void> {
    try {
      const response = await this.#client.raw(clusterPaths.servers);
      const { servers, role, isUpgrading } = (await response.json()) as ServerList;
      // Without this filter, a worker that was made a server would forward connections to itself.
      const others = servers.filter(({ name }) => name !== this.#start.config.nodeName);
      for (const forwarder of this.#forwarders) forwarder.setServers(others);
      this.#start.setServers(others);
      if (isUpgrading) this.onUpgrade?.();
      if (role === "server") await this.#becomeServer();
    } catch (error) {
      if (!this.#isStopped) this.#report(error);
    }
  }

  #report(error: unknown): void {
    const { log } = this.#start.world;
    const wasRefused = this.#isRefused;
    this.#isRefused = isReason(error, "Unauthorized");
    if (!this.#isRefused) log.debug("the list of servers was not renewed", { error });
    else if (!wasRefused)
      log.error('this node was removed from the cluster; run "agent reset", then let it join again');
  }

  /** The leader has made this node a server. It stores the keys of a server, and starts as one the next time. */
  async #becomeServer(): Promise<void> {
    const { paths, world } = this.#start;
    const answer = await this.#client.raw(clusterPaths.promotion, { method: "POST" });
    const { memberId, files } = promotionFormat.unpack(new Uint8Array(await answer.arrayBuffer()));
    for (const [path, text] of Object.entries(files)) writePrivate(join(paths.root, path), text);
    world.log.info("this node becomes a server");
    this.#isStopped = true;
    this.#cancel();
    this.#start.setServer(memberId);
  }
}
