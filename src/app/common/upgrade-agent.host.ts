/**
 * Runs this node's side of an upgrade. This component must be listed after the subprocesses, because the leader takes
 * its reports as proof that the node is up. Call `start` on the component's value when an upgrade is in progress.
 */
import type { Client } from "#api/client/index.ts";
import { OnDemandTask } from "#cluster/upgrade/index.ts";
import { UpgradeAgent, hasUpgradeState } from "#cluster/upgrade/io.ts";
import { joinHostPort } from "#lib/base/index.ts";
import type { ServerAddress } from "#store/cluster/index.ts";
import { defineHostComponent, startedComponent } from "../components/component.ts";
import { agentCommand } from "../config/agent-command.ts";
import { architecture, gitCommit, kubunVersion } from "../config/version.ts";
import { isOnProbation } from "../probation/probation-protocol.ts";
import { connectToApi } from "../subprocesses/api-access.host.ts";
import { endNode, nodeAccess, nodeClient, nodeIdentity } from "./node.ts";
import { subprocesses } from "./subprocesses.host.ts";

export const upgradeAgent = defineHostComponent({
  name: "upgrade-agent",
  runsIn: "agent",
  isEnabled: ({ disabled }) => !disabled.has("upgrade"),
  needs: { identity: nodeIdentity, client: nodeClient, access: nodeAccess, subprocesses, endNode },
  start({ world, config, paths, identity, client, access, subprocesses, endNode }) {
    const clientOf = ({ address, port }: ServerAddress): Client => {
      const server = `https://${joinHostPort(address, port)}`;
      return connectToApi({ type: "https", server, serverName: "kubernetes", ...access.clientTls() }, "agent");
    };
    const follow = async (signal: AbortSignal): Promise<void> => {
      const upgradeAgent = new UpgradeAgent(
        {
          world,
          paths,
          client,
          nodeName: config.nodeName,
          isServer: identity.cluster.role === "server",
          dataFormat: () => identity.dataFormat,
          running: {
            version: `${kubunVersion} (${gitCommit})`,
            architecture,
            isCompiled: agentCommand().length === 1,
            isOnProbation,
          },
          servers: () => identity.cluster.servers.map(clientOf),
          failedSubprocess: () => subprocesses.list().find(({ restarts }) => restarts > 0)?.name,
          stopNode(why) {
            // Stop the loop. Until the new binary has passed its probation, the saved state says that the probation
            // failed, and another iteration would report that.
            work.stop();
            endNode(why);
          },
        },
        signal,
      );
      await upgradeAgent.run();
    };
    const work = new OnDemandTask(world, follow);
    if (hasUpgradeState(paths.upgrade)) work.start();
    return startedComponent(work, () => work.stop());
  },
});
