import { startScheduler } from "#control/scheduler/index.ts";
import { defineComponent, startedWithCleanup } from "../components/component.ts";
import { apiServer } from "../server/api/api-server.ts";
import { systemUser } from "../server/api/identities.ts";
import { componentMetrics } from "../server/metrics/component-metrics.ts";
import { callExtender } from "./extender-call.host.ts";
import { leaderKey } from "./term.ts";

export const scheduler = defineComponent({
  name: "scheduler",
  runsIn: "leader",
  isEnabled: ({ disabled }) => !disabled.has("scheduler"),
  needs: { apiServer, leaderKey, metrics: componentMetrics },
  onError: "restart",
  start({ world, config, apiServer, leaderKey, metrics }) {
    const { attempts, requests } = metrics.scheduler;
    const user = systemUser("system:kube-scheduler");
    const client = apiServer.clientFor({ user, userAgent: "kube-scheduler", leaderKey, metrics: requests });
    const running = startScheduler({ world, client, options: config.scheduler, callExtender, metrics: attempts });
    return startedWithCleanup(() => running.stop());
  },
});
