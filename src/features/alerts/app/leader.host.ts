/** The leader component that sends the cluster's problems to alert receivers. */
import { nodeIdentity } from "#app/common/index.ts";
import { defineHostComponent, started } from "#app/components/index.ts";
import { leaderKey } from "#app/leader/index.ts";
import { apiServer, hostExtensions } from "#app/server/index.ts";
import { firstReceiver, post } from "./server.host.ts";
import { alertUser, hasAlerts, receiverWatch } from "./receivers.ts";

export const alerts = defineHostComponent({
  name: "alerts",
  runsIn: "leader",
  isEnabled: hasAlerts,
  needs: { apiServer, identity: nodeIdentity, receivers: receiverWatch, leaderKey, extensions: hostExtensions },
  onError: "restart",
  condition: ({ receivers }, signal) => firstReceiver(receivers, signal),
  async start({ world, config: { clusterDomain }, apiServer, identity, receivers, leaderKey, extensions }) {
    const { startLeaderSender } = await import("../controllers/index.ts");
    const client = apiServer.clientFor({ user: alertUser, userAgent: "agent", leaderKey });
    const { clusterId } = identity.cluster;
    const sender = startLeaderSender({
      world,
      catalog: extensions.problemCatalog,
      client,
      receivers,
      post,
      clusterId,
      clusterDomain,
    });
    return started(sender, () => sender.stop());
  },
  health: (sender) => sender.problem(),
});
