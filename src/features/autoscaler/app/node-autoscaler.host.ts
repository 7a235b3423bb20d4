import { podNetwork } from "#app/common/index.ts";
import { defineHostComponent, startedWithCleanup } from "#app/components/index.ts";
import { agentCommand } from "#app/config/index.ts";
import { leaderKey } from "#app/leader/index.ts";
import { apiServer, systemUser } from "#app/server/index.ts";
import { joinHostPort } from "#lib/base/index.ts";
import { NodeAutoscaler } from "../controllers/index.ts";
import { createProviders } from "../controllers/providers/index.ts";

export const nodeAutoscaler = defineHostComponent({
  name: "node-autoscaler",
  runsIn: "leader",
  isEnabled: ({ disabled }) => !disabled.has("controllers"),
  needs: { apiServer, network: podNetwork, leaderKey },
  onError: "restart",
  start({ world, config, paths, apiServer, network, leaderKey }) {
    const user = systemUser("system:node-autoscaler");
    const client = apiServer.clientFor({ user, userAgent: "agent", leaderKey });
    const server = joinHostPort(network.addresses.advertise, config.apiPort);
    const provider = createProviders({ directory: paths.providers, server, agentCommand: agentCommand() });
    const autoscaler = new NodeAutoscaler({ world, client, provider, profiles: config.scheduler?.profiles });
    return startedWithCleanup(() => autoscaler.stop());
  },
});
