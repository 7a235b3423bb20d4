/**
 * Keeps the server list up to date in the forwarders and in `node.json`. The same poll announces promotions,
 * the cluster format, upgrades and credential rotations.
 */
import { join } from "node:path";
import { FailureTracker } from "#api/problems/index.ts";
import { rotateWorkerCredentials } from "#cluster/credential-rotation/index.ts";
import { handleServerListOffer, ServerListWatcher } from "#cluster/membership/index.ts";
import { locateServer } from "#cluster/reverse-tunnel/index.ts";
import { replaceFileSync } from "#lib/base/io.ts";
import { openPkiDirectory } from "#lib/pki/index.ts";
import { mergeServerAddresses, ownNodeFormats, type ServerAddress } from "#store/cluster/index.ts";
import { adoptClusterFormat } from "../common/cluster-format.host.ts";
import { createKubeletCredentialRenewer } from "../common/kubelet.host.ts";
import { fetchNodeMembership } from "../common/membership.ts";
import { endNode, nodeClient, nodeIdentity } from "../common/node.ts";
import { reverseTunnels } from "../common/reverse-tunnels.host.ts";
import { subprocesses } from "../common/subprocesses.host.ts";
import { upgradeAgent } from "../common/upgrade-agent.host.ts";
import { defineHostComponent, startedComponent, whileRunning } from "../components/component.ts";
import { connectionTimingsOf } from "../config/network/connection-timings.ts";
import { isOnProbation } from "../probation/probation-protocol.ts";
import { apiPort, apiPortForPods } from "./api-port.host.ts";

export const serverList = defineHostComponent({
  name: "server-list",
  runsIn: "agent",
  needs: {
    identity: nodeIdentity,
    client: nodeClient,
    apiPort,
    apiPortForPods,
    tunnels: reverseTunnels,
    upgrades: whileRunning(upgradeAgent),
    subprocesses,
    endNode,
  },
  start({ world, config, paths, identity, client, apiPort, apiPortForPods, tunnels, upgrades, subprocesses, endNode }) {
    const forwarders = [apiPort, ...apiPortForPods];
    const forward = (): void => {
      for (const forwarder of forwarders) forwarder.setServers(identity.cluster.servers);
    };
    const stack = new AsyncDisposableStack();
    stack.defer(identity.followServers(forward));
    forward();
    for (const forwarder of forwarders) forwarder.tunnelTo = (server) => tunnels.clients.get(server)?.state;
    tunnels.onLost = (server, lastAliveMs) => {
      for (const forwarder of forwarders) forwarder.closeOlderThan(server, lastAliveMs);
    };
    const use = (servers: readonly ServerAddress[], clusterId = identity.cluster.clusterId): void =>
      identity.changeCluster({ servers, clusterId });
    const asReached = (listed: readonly ServerAddress[]) =>
      mergeServerAddresses({ known: identity.cluster.servers, listed });
    const isWorking = (peer: ServerAddress): Promise<boolean> =>
      fetchNodeMembership({ nodeName: config.nodeName, cluster: identity.cluster }, paths, { peer }).then(
        ({ type }) => type === "member",
        () => false,
      );
    const offer = async (listed: readonly ServerAddress[]) => {
      const options = {
        clock: world.clock,
        ca: openPkiDirectory(paths.pki).read("ca.crt"),
        entry: identity.cluster.entry,
      };
      const offered = await Promise.all(listed.map((server) => locateServer(server, options)));
      const answer = await handleServerListOffer({ offered, present: identity.cluster.servers, isWorking });
      if (answer === "taken")
        world.log.warn("ignoring a restored cluster's servers because this node's current servers are still working");
      else use(offered);
      return answer;
    };
    const { clock, log } = world;
    const kubelet = createKubeletCredentialRenewer(config, subprocesses);
    const worker = { log, client, kubelet, nodeName: config.nodeName, directory: openPkiDirectory(paths.pki) };
    const rotationFailure = new FailureTracker(clock, "follow the credential rotation");
    const formatFailure = new FailureTracker(clock, "switch to the cluster's format");
    let following: Promise<void> | undefined;
    const follower = new ServerListWatcher({
      world,
      client,
      nodeName: config.nodeName,
      periodMs: connectionTimingsOf(config).listMs,
      onServers: (listed, clusterId) => use(asReached(listed), clusterId),
      formats: () => ownNodeFormats({ isOnProbation }),
      onClusterFormat(format) {
        formatFailure
          .track(adoptClusterFormat({ identity, subprocesses }, format))
          .catch((error: unknown) => log.warn("failed to switch to the cluster's format, will retry", { error }));
      },
      onUpgrade: () => upgrades.current()?.start(),
      onRotationNotice(notice) {
        following ??= rotationFailure
          .track(rotateWorkerCredentials(worker, notice))
          .catch((error: unknown) => log.warn("failed to follow the credential rotation, will retry", { error }))
          .finally(() => (following = undefined));
      },
      onPromoted({ memberId, files, clusterId }) {
        for (const [path, text] of Object.entries(files)) replaceFileSync(join(paths.root, path), text);
        identity.changeCluster({ role: "server", memberId, clusterId });
        endNode("promoted");
      },
    });
    stack.defer(() => follower.stop());
    return startedComponent({ follower, offer, use, rotationFailure, formatFailure }, stack);
  },
  health: ({ follower, rotationFailure, formatFailure }) =>
    follower.problem ?? rotationFailure.problem ?? formatFailure.problem,
});
