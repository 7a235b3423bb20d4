/** The leader sends the problems of the cluster to the receivers of alerts. */
import { nodeIdentity } from "../common/node.ts";
import { defineComponent, started } from "../components/component.ts";
import { alertUser, firstReceiver, hasAlerts, post, receiverWatch } from "../server/alerts.ts";
import { apiServer } from "../server/api-server.ts";
import { localClient } from "../server/identities.ts";
import { leaderKey } from "./term.ts";

export const alerts = defineComponent({
  name: "alerts",
  runsIn: "leader",
  isEnabled: hasAlerts,
  needs: { apiServer, identity: nodeIdentity, receivers: receiverWatch, leaderKey },
  onError: "restart",
  condition: ({ receivers }, signal) => firstReceiver(receivers, signal),
  async start({ world, config: { clusterDomain }, apiServer, identity, receivers, leaderKey }) {
    const { startLeaderSender } = await import("#control/alerts/index.ts");
    const client = localClient(apiServer, { user: alertUser, userAgent: "agent", leaderKey });
    const { clusterId } = identity.cluster;
    const sender = startLeaderSender({ world, client, receivers, post, clusterId, clusterDomain });
    return started(sender, () => sender.stop());
  },
  health: (sender) => sender.problem(),
});
