import { NodeAutoscaler } from "#control/autoscaler/index.ts";
import { createProviders } from "#control/autoscaler/providers/index.ts";
import { joinHostPort } from "#lib/base/index.ts";
import { podNetwork } from "../common/node.ts";
import { defineComponent, stoppedBy } from "../components/component.ts";
import { agentCommand } from "../config/agent-command.ts";
import { apiServer } from "../server/api-server.ts";
import { localClient, systemUser } from "../server/identities.ts";
import { leaderKey } from "./term.ts";

export const nodeAutoscaler = defineComponent({
  name: "node autoscaler",
  runsIn: "leader",
  isEnabled: ({ disabled }) => !disabled.has("controllers"),
  needs: { apiServer, network: podNetwork, leaderKey },
  onError: "restart",
  start({ world, config, paths, apiServer, network, leaderKey }) {
    const user = systemUser("system:node-autoscaler");
    const client = localClient(apiServer, { user, userAgent: "agent", leaderKey });
    const server = joinHostPort(network.addresses.advertise, config.apiPort);
    const provider = createProviders({ folder: paths.providers, server, agentCommand: agentCommand() });
    const autoscaler = new NodeAutoscaler({ world, client, provider, profiles: config.scheduler?.profiles });
    return stoppedBy(() => autoscaler.stop());
  },
});
