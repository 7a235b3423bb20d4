/** Follows the node records in the store. */
import { existsSync, statSync } from "node:fs";
import { type DynamicCertificates, renewCertificates } from "#cluster/certificates/index.ts";
import { NodeRecordWatcher } from "#cluster/membership/index.ts";
import { watchClockJumps, repeat } from "#lib/base/index.ts";
import { publicKeyOf } from "#lib/pki/index.ts";
import { Quarantine } from "#lib/scrub/io.ts";
import { mergeServerAddresses, serverAddresses } from "#store/cluster/index.ts";
import { nodeIdentity, podNetwork } from "../../common/node.ts";
import { defineHostComponent, startedComponent } from "../../components/component.ts";
import { defineHostFunction } from "../../components/on-host.ts";
import {
  clusterExtensionOf,
  formatKubeconfig,
  isKubeconfigDamaged,
  serverUrl,
  withUserEdits,
  writeKubeconfig,
} from "../../config/data-directory/kubeconfig.ts";
import { certificateRenewal } from "../certificates/certificate-renewal.host.ts";
import { certificates } from "../certificates/certificates.host.ts";
import { credentialRotation } from "../certificates/credential-rotation.host.ts";
import { store } from "../store/store.ts";

/** How often certificates are checked. Polling also copes with changes of the system clock. */
const renewalPeriodMs = 60_000;

/** No command works while the kubeconfig is damaged, so it is checked more often. */
const kubeconfigPeriodMs = 10_000;

const adminUser = "kubernetes-admin";

/** Updates the certificates, `node.json` and the admin kubeconfig when nodes join or leave. */
export const nodeRecords = defineHostComponent({
  name: "node-records",
  runsIn: "agent",
  needs: {
    identity: nodeIdentity,
    store,
    certificates,
    renewal: certificateRenewal,
    rotation: credentialRotation,
    network: podNetwork,
  },
  start({ world, config, paths, print, identity, store, certificates: { pki, follow }, renewal, rotation, network }) {
    const repairs = new Quarantine(world, paths.quarantine);
    const versionOnDisk = () =>
      existsSync(paths.kubeconfig) ? statSync(paths.kubeconfig, { throwIfNoEntry: false })?.ctimeMs : undefined;
    let checkedVersion: number | undefined;
    const writeAdminKubeconfig = (): void => {
      const servers = identity.cluster.servers.filter(({ name }) => name !== config.nodeName);
      const text = formatKubeconfig({
        server: network.addresses.server,
        ca: pki.ca.trusted,
        client: pki.admin,
        user: adminUser,
        context: "kubun",
        others: servers.map(({ name, address, port }) => ({ name, server: serverUrl(address, port) })),
        extension: clusterExtensionOf(identity.cluster),
      });
      // The file may hold an administrator's edits, which only the quarantine can preserve.
      const isDamaged = isKubeconfigDamaged(paths.kubeconfig, adminUser);
      if (isDamaged) repairs.quarantine(paths.kubeconfig);
      for (const path of new Set([paths.kubeconfig, config.kubeconfigPath]))
        writeKubeconfig(path, withUserEdits(path, text, identity.cluster.clusterId));
      if (isDamaged) repairs.report({ path: paths.kubeconfig, damage: "not valid", source: "reissue" });
      checkedVersion = versionOnDisk();
    };
    writeAdminKubeconfig();
    print("kubeconfig", config.kubeconfigPath);

    const records = new NodeRecordWatcher({
      world,
      storage: store.storage,
      async onNodes(nodes) {
        if (nodes.some(({ name, peerAddress }) => name !== config.nodeName && peerAddress !== ""))
          store.expectPeers?.();
        await rotation.refresh();
        await renewCertificates(renewal, nodes);
        const listed = serverAddresses(nodes, undefined).filter(({ name }) => name !== config.nodeName);
        const servers = mergeServerAddresses({ known: identity.cluster.servers, listed });
        identity.changeCluster({ servers });
        await store.useServers(servers);
        writeAdminKubeconfig();
      },
    });
    const stack = new AsyncDisposableStack();
    records.start();
    stack.defer(() => records.stop());
    stack.defer(follow(["admin"], writeAdminKubeconfig));
    stack.defer(identity.followServers(() => records.refresh()));
    stack.defer(repeat(world.clock, renewalPeriodMs, () => records.refresh()));
    stack.defer(
      repeat(world.clock, kubeconfigPeriodMs, () => {
        if (versionOnDisk() !== checkedVersion) records.refresh();
      }),
    );
    stack.defer(watchClockJumps(world.clock, () => records.refresh()));
    return startedComponent(records, stack);
  },
});

export const publicNodeKey = defineHostFunction(({ pki }: DynamicCertificates): string | undefined =>
  publicKeyOf(pki.nodeKey),
);
