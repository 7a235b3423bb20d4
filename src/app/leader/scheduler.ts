import { startScheduler } from "#control/scheduler/index.ts";
import { defineComponent, stoppedBy } from "../components/component.ts";
import { apiServer } from "../server/api-server.ts";
import { localClient, systemUser } from "../server/identities.ts";
import { callExtender } from "./extender-call.ts";
import { leaderKey } from "./term.ts";

export const scheduler = defineComponent({
  name: "scheduler",
  runsIn: "leader",
  isEnabled: ({ disabled }) => !disabled.has("scheduler"),
  needs: { apiServer, leaderKey },
  onError: "restart",
  start({ world, config, apiServer, leaderKey }) {
    const user = systemUser("system:kube-scheduler");
    const client = localClient(apiServer, { user, userAgent: "kube-scheduler", leaderKey });
    const running = startScheduler({ world, client, options: config.scheduler, callExtender });
    return stoppedBy(() => running.stop());
  },
});
