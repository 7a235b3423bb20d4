import { renewWorkerCertificates } from "#cluster/certificates/index.ts";
import { createLeaveClient } from "#cluster/membership/index.ts";
import { type Client, resourceReferences } from "#api/client/index.ts";
import { errorMessage, raceTimeout, type World } from "#lib/base/index.ts";
import { commonAdminHandlers } from "../common/admin-socket.ts";
import { kubeletProcess } from "../common/kubelet.host.ts";
import { adminSocketServer, endNode, nodeClient, nodeIdentity } from "../common/node.ts";
import { subprocesses } from "../common/subprocesses.host.ts";
import { defineHostComponent, startedWithCleanup, whileRunning } from "../components/component.ts";
import { ownRunner } from "../components/runner.ts";
import { certificates } from "./certificates.host.ts";
import { serverList } from "./server-list.host.ts";
import type { WorkerConnection } from "../admin-socket/methods.ts";

export const adminSocket = defineHostComponent({
  name: "admin-socket",
  runsIn: "agent",
  needs: {
    runner: ownRunner,
    socket: adminSocketServer,
    subprocesses,
    kubelet: whileRunning(kubeletProcess),
    identity: nodeIdentity,
    client: nodeClient,
    certificates,
    serverList: whileRunning(serverList),
    endNode,
  },
  start({ world, config, runner, socket, subprocesses, kubelet, identity, client, certificates, serverList, endNode }) {
    const startedList = () => {
      const list = serverList.current();
      if (list === undefined) throw new Error("the agent has not started yet; try again");
      return list;
    };
    const withdraw = socket.offer({
      ...commonAdminHandlers({ config, runner, subprocesses, kubelet }),
      checkConnection: () => checkConnection(world, client, config.nodeName),
      async rotateCertificates() {
        const outcome = await renewWorkerCertificates(certificates, { isForced: true });
        if (typeof outcome === "object") throw new Error(outcome.problem);
        endNode("renewed");
      },
      offerServers: async (servers) => startedList().offer(servers),
      useServers: async (servers) => startedList().use(servers),
      departure: createLeaveClient({
        client,
        beforeRemoval: kubelet.stop,
        onRemoved() {
          identity.changeCluster({ hasLeft: true });
          endNode("left");
        },
      }),
    });
    return startedWithCleanup(withdraw);
  },
});

const answerWithinMs = 4_000;

/** Succeeds only through a server with a quorum. Never rejects. */
function checkConnection({ clock }: World, client: Client, nodeName: string): Promise<WorkerConnection> {
  const result = Promise.all([
    client.get(resourceReferences.nodes, { name: nodeName }),
    client.list(resourceReferences.pods, { fieldSelector: `spec.nodeName=${nodeName}` }),
  ]).then(
    ([node, { items: pods }]) => ({ node, pods }),
    (error: unknown) => ({ problem: errorMessage(error) }),
  );
  return raceTimeout(clock, answerWithinMs, {
    result,
    late: { problem: `no response within ${answerWithinMs / 1000} s` },
  });
}
