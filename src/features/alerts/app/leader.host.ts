/** The leader component that sends the cluster's problems to alert receivers. */
import { nodeIdentity } from "#app/common/index.ts";
import { defineHostComponent, startedComponent, whileRunning } from "#app/components/index.ts";
import { leaderKey } from "#app/leader/index.ts";
import { apiServer, hostExtensions } from "#app/server/index.ts";
import { problemScanner, timeline } from "#features/monitoring/app/timeline.host.ts";
import { waitForFirstReceiver, postAlert } from "./server.host.ts";
import { alertUser, hasAlerts, receiverWatch } from "./receivers.ts";

export const alerts = defineHostComponent({
  name: "alerts",
  runsIn: "leader",
  isEnabled: hasAlerts,
  needs: {
    apiServer,
    identity: nodeIdentity,
    receivers: receiverWatch,
    leaderKey,
    extensions: hostExtensions,
    scanner: problemScanner,
    timeline: whileRunning(timeline),
  },
  onError: "restart",
  condition: ({ receivers }, signal) => waitForFirstReceiver(receivers, signal),
  async start({
    world,
    config: { clusterDomain },
    apiServer,
    identity,
    receivers,
    leaderKey,
    extensions,
    scanner,
    timeline,
  }) {
    const { startLeaderAlertSender } = await import("../controllers/index.ts");
    const client = apiServer.clientFor({ user: alertUser, userAgent: "agent", leaderKey });
    const { clusterId } = identity.cluster;
    const sender = startLeaderAlertSender({
      world,
      catalog: extensions.problemCatalog,
      client,
      receivers,
      scanner,
      record: (subject, entry) => timeline.current()?.add(subject, entry),
      post: postAlert,
      clusterId,
      clusterDomain,
    });
    return startedComponent(sender, () => sender.stop());
  },
  health: (sender) => sender.problem(),
});
