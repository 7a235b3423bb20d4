/** Keeps the list of servers up to date, in the forwarders and in `node.json`. It also hears of promotions and upgrades. */
import { join } from "node:path";
import { ServerListFollower } from "#cluster/membership/index.ts";
import { writePrivate } from "#lib/base/io.ts";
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
    const follower = new ServerListFollower({
      world,
      client,
      nodeName: config.nodeName,
      onServers(servers) {
        for (const forwarder of [apiPort, ...apiPortForPods]) forwarder.setServers(servers);
        identity.changeCluster({ servers });
      },
      onUpgrade: () => upgrades.current()?.start(),
      onPromoted({ memberId, files }) {
        for (const [path, text] of Object.entries(files)) writePrivate(join(paths.root, path), text);
        identity.changeCluster({ role: "server", memberId });
        endNode("promoted");
      },
    });
    return started(follower, () => follower.stop());
  },
  health: (follower) => follower.problem,
});
