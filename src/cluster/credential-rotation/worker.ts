/** A worker's part of a credential rotation. */
import type { Client } from "#api/client/index.ts";
import { nextWorkerKeys } from "#cluster/certificates/index.ts";
import type { Logger } from "#lib/base/index.ts";
import { proofOfPossession, type PkiDirectory } from "#lib/pki/index.ts";
import { clusterApiPaths, type RotationNotice } from "#store/cluster/index.ts";
import { updateKubeletQuarantine } from "./kubelet-quarantine.ts";
import type { KubeletCredentialRenewer } from "./kubelet-credential-renewer.ts";
import { newKeysOf } from "./plan.ts";
import { keySetFingerprint } from "./state.ts";
import { reportSigningPayload, type WorkerRotationReport } from "./worker-keys.ts";

export interface WorkerRotationContext {
  readonly log: Logger;
  readonly nodeName: string;
  readonly directory: PkiDirectory;
  /** Acts as this node. */
  readonly client: Pick<Client, "raw">;
  readonly kubelet: KubeletCredentialRenewer;
}

/** Does what the notice asks, and reports it. Called with each server list. */
export async function rotateWorkerCredentials(worker: WorkerRotationContext, notice: RotationNotice): Promise<void> {
  const { log, nodeName, directory, client, kubelet } = worker;
  await updateKubeletQuarantine(worker, notice);
  const unrefreshedPods = await kubelet.follow(notice);
  if (notice.rotation === undefined) return;
  const { id: rotationId, phase } = notice.rotation;
  const report = { rotationId, workerKeys: nextWorkerKeys(directory, rotationId), unrefreshedPods };
  if (phase === "nodeKeys")
    log.warn("generated new node keys", { fingerprint: keySetFingerprint(newKeysOf({ role: "worker" }, report)!) });
  const proof = proofOfPossession.create(directory.read("kubelet.key"), reportSigningPayload(nodeName, report));
  const body = JSON.stringify({ ...report, proof } satisfies WorkerRotationReport);
  await client.raw(clusterApiPaths.rotationReports, { method: "POST", body });
}
