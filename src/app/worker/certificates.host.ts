/** A worker's certificates. Its components read them only once, so the node restarts after each renewal. */
import {
  certificateSource,
  startCertificateRenewal,
  renewWorkerCertificates,
  type WorkerCertificates,
} from "#cluster/certificates/index.ts";
import { openPkiDirectory } from "#lib/pki/index.ts";
import { endNode, nodeClient } from "../common/node.ts";
import { offlineMode } from "../common/offline-mode.host.ts";
import { defineHostComponent, startedComponent, startedWithCleanup } from "../components/component.ts";
import { localApiServerUrl } from "../config/network/addresses.ts";
import { connectionTimingsOf } from "../config/network/connection-timings.ts";
import { apiPort } from "./api-port.host.ts";

/** Renews certificates that expired while the node was off. */
export const certificates = defineHostComponent({
  name: "certificates",
  runsIn: "agent",
  needs: { apiPort, offlineMode, endNode },
  async start({ world, config, paths, offlineMode, endNode }, { waitsFor }) {
    const worker: WorkerCertificates = {
      world,
      nodeName: config.nodeName,
      directory: openPkiDirectory(paths.pki),
      source: certificateSource(localApiServerUrl(config)),
    };
    // The real check for a reachable server needs these certificates. Until they are available, use a check that always
    // fails, so that the wait counts toward entering offline mode.
    offlineMode.use(async () => undefined);
    waitsFor(
      "a server to renew this node's certificates",
      "Check the clock, and check that this machine can reach a server.",
    );
    const renewal = renewWorkerCertificates(worker);
    const isLate = await Promise.race([renewal.then(() => false), offlineMode.canStart("kubelet").then(() => true)]);
    if (isLate) void renewal.then((outcome) => outcome === true && endNode("renewed"));
    return startedComponent({ ...worker, failedRenewals: 0 });
  },
});

export const certificateRenewal = defineHostComponent({
  name: "certificate-renewal",
  runsIn: "agent",
  needs: { certificates, client: nodeClient, endNode },
  start: ({ config, certificates, client, endNode }) =>
    startedWithCleanup(
      startCertificateRenewal(certificates, {
        client,
        periodMs: connectionTimingsOf(config).certificatesMs,
        onRenewed: () => endNode("renewed"),
      }),
    ),
});
