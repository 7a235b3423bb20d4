import { renewWorkerCertificates } from "#cluster/certificates/index.ts";
import { createDeparture } from "#cluster/membership/index.ts";
import { commonAdministration } from "../common/admin-socket.ts";
import { kubeletProcess } from "../common/kubelet.host.ts";
import { adminSocketServer, endNode, nodeClient, nodeIdentity } from "../common/node.ts";
import { subprocesses } from "../common/subprocesses.host.ts";
import { defineHostComponent, stoppedBy, whileRunning } from "../components/component.ts";
import { ownRunner } from "../components/runner.ts";
import { certificates } from "./certificates.host.ts";
import { checkConnection } from "./connection.ts";
import { serverList } from "./server-list.host.ts";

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
      ...commonAdministration({ config, runner, subprocesses, kubelet }),
      checkConnection: () => checkConnection(world, client, config.nodeName),
      async rotateCertificates() {
        const outcome = await renewWorkerCertificates(certificates, { isForced: true });
        if (typeof outcome === "object") throw new Error(outcome.problem);
        endNode("renewed");
      },
      offerServers: async (servers) => startedList().offer(servers),
      useServers: async (servers) => startedList().use(servers),
      departure: createDeparture({
        client,
        beforeRemoval: kubelet.stop,
        onRemoved() {
          identity.changeCluster({ hasLeft: true });
          endNode("left");
        },
      }),
    });
    return stoppedBy(withdraw);
  },
});
