import { renewAllCertificates } from "#cluster/certificates/index.ts";
import { RotationCoordinator } from "#cluster/credential-rotation/index.ts";
import { createLeaveClient } from "#cluster/membership/index.ts";
import { commonAdminHandlers } from "../common/admin-socket.ts";
import { kubeletProcess } from "../common/kubelet.host.ts";
import { adminSocketServer, endNode, nodeClient, nodeIdentity } from "../common/node.ts";
import { subprocesses } from "../common/subprocesses.host.ts";
import { defineHostComponent, startedWithCleanup, whileRunning } from "../components/component.ts";
import { ownRunner } from "../components/runner.ts";
import { apiServer } from "./api/api-server.ts";
import { systemAdminUser } from "./api/identities.ts";
import { certificateRenewal } from "./certificates/certificate-renewal.host.ts";
import { ClusterSnapshots } from "./snapshots/cluster-snapshots.ts";
import { snapshotWatch } from "./snapshots/snapshot-watch.host.ts";
import { encryption } from "./store/encryption.host.ts";
import { storeScrub } from "./store/scrub.host.ts";
import { store } from "./store/store.ts";
import { credentialRegistry } from "./users/credential-registry.host.ts";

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
    store,
    storeScrub,
    snapshots: snapshotWatch,
    encryption,
    renewal: certificateRenewal,
    users: credentialRegistry,
    apiServer,
    endNode,
  },
  start({
    world,
    config,
    paths,
    runner,
    socket,
    subprocesses,
    kubelet,
    identity,
    client,
    store,
    storeScrub,
    snapshots,
    encryption,
    renewal,
    users,
    apiServer,
    endNode,
  }) {
    const clusterSnapshots = new ClusterSnapshots({ world, config, paths, store });
    const withdraw = socket.offer({
      ...commonAdminHandlers({ config, runner, subprocesses, kubelet }),
      saveSnapshot: (path, options) => clusterSnapshots.saveOnRequest(path, options),
      snapshotSchedule: { status: () => snapshots.status(), target: clusterSnapshots.target },
      async useServers(servers) {
        identity.changeCluster({ servers });
        await store.useServers(servers);
      },
      encryption,
      rotation: {
        coordinator: new RotationCoordinator({ world, storage: store.storage, pki: renewal.certificates.pki }),
        client: apiServer.clientFor({ user: systemAdminUser, userAgent: "agent" }),
        snapshotLocation: config.snapshotLocation,
        encryptionConfigFile: config.encryptionConfigFile,
      },
      storage: store.storage,
      member: store.member,
      scrubStore: storeScrub.scrub,
      rotateCertificates: () => renewAllCertificates(renewal),
      recordCredentials: () => users.reconcile(),
      departure: createLeaveClient({
        client,
        async beforeRemoval() {
          await kubelet.stop();
          store.expectRemoval();
        },
        onRemoved() {
          identity.changeCluster({ hasLeft: true });
          endNode("left");
        },
      }),
    });
    return startedWithCleanup(withdraw);
  },
});
