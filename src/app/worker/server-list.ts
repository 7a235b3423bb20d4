/** Keeps the list of servers up to date, in the forwarders and in `node.json`. It also hears of promotions and upgrades. */
import { join } from "node:path";
import { answerServerOffer, ServerListFollower } from "#cluster/membership/index.ts";
import { writePrivate } from "#lib/base/io.ts";
import type { ServerAddress } from "#store/cluster/index.ts";
import { askAsNode } from "../common/membership.ts";
import { endNode, nodeClient, nodeIdentity } from "../common/node.ts";
import { upgradeFollower } from "../common/upgrade-follower.ts";
import { defineComponent, started, whileRunning } from "../components/component.ts";
import { apiPort, apiPortForPods } from "./api-port.ts";

export const serverList = defineComponent({
  name: "list of servers",
  runsIn: "agent",
  needs: {
    identity: nodeIdentity,
    client: nodeClient,
    apiPort,
    apiPortForPods,
    upgrades: whileRunning(upgradeFollower),
    endNode,
  },
  start({ world, config, paths, identity, client, apiPort, apiPortForPods, upgrades, endNode }) {
    const use = (servers: readonly ServerAddress[], clusterId = identity.cluster.clusterId): void => {
      for (const forwarder of [apiPort, ...apiPortForPods]) forwarder.setServers(servers);
      identity.changeCluster({ servers, clusterId });
    };
    const isWorking = (peer: ServerAddress): Promise<boolean> =>
      askAsNode({ nodeName: config.nodeName, cluster: identity.cluster }, paths, { peer }).then(
        ({ type }) => type === "member",
        () => false,
      );
    const offer = async (offered: readonly ServerAddress[]) => {
      const answer = await answerServerOffer({ offered, present: identity.cluster.servers, isWorking });
      if (answer === "taken")
        world.log.warn("a restored cluster has called this node, which stays with its working servers");
      else use(offered);
      return answer;
    };
    const follower = new ServerListFollower({
      world,
      client,
      nodeName: config.nodeName,
      onServers: use,
      onUpgrade: () => upgrades.current()?.start(),
      onPromoted({ memberId, files, clusterId = identity.cluster.clusterId }) {
        for (const [path, text] of Object.entries(files)) writePrivate(join(paths.root, path), text);
        identity.changeCluster({ role: "server", memberId, clusterId });
        endNode("promoted");
      },
    });
    return started({ follower, offer, use }, () => follower.stop());
  },
  health: ({ follower }) => follower.problem,
});
