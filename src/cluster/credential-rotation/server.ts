/** A server's part of a credential rotation. */
import type { Logger } from "#lib/base/index.ts";
import { createKey, type PkiDirectory, publicKeyOf } from "#lib/pki/index.ts";
import {
  type CredentialRotation,
  readCredentialRotation,
  readNodeRecord,
  readRotationReports,
  replaceNodeRecord,
  limitReportedPods,
  type RotationReport,
} from "#store/cluster/index.ts";
import type { Storage } from "#store/mvcc/index.ts";
import { updateKubeletQuarantine } from "./kubelet-quarantine.ts";
import type { KubeletCredentialRenewer } from "./kubelet-credential-renewer.ts";
import { keySetFingerprint, readRotationNotice, replaceRotationReport } from "./state.ts";

export interface ServerRotationContext {
  readonly log: Logger;
  readonly nodeName: string;
  readonly directory: PkiDirectory;
  readonly storage: Storage;
  readonly kubelet: KubeletCredentialRenewer;
  readonly tokenUsers: () => NonNullable<RotationReport["tokenUsers"]>;
}

/** Does what the current phase asks, and reports it. Call it every few seconds until it returns `idle`. */
export async function rotateServerCredentials(server: ServerRotationContext): Promise<"busy" | "idle"> {
  const { storage, kubelet } = server;
  const notice = await readRotationNotice(storage);
  await updateKubeletQuarantine(server, notice);
  const unrefreshedPods = await kubelet.follow(notice);
  const rotation = notice.rotation && (await readCredentialRotation(storage));
  // If the replica was behind, the kubelet may not be quarantined for this rotation yet.
  if (rotation !== undefined && rotation.id === notice.rotation?.id) await report(server, rotation, unrefreshedPods);
  return rotation === undefined && kubelet.hasTokensOf(notice) ? "idle" : "busy";
}

async function report(
  server: ServerRotationContext,
  rotation: CredentialRotation,
  unrefreshedPods: readonly string[] | undefined,
): Promise<void> {
  const { log, nodeName: node, directory, storage } = server;
  const stored = (await readRotationReports(storage, rotation, node)).get(node);
  if (rotation.phase === "nodeKeys" && stored?.nodeKey === undefined) {
    const { key, publicKey } = createKey();
    directory.write("node.key", key);
    log.warn("generated new node keys", { fingerprint: keySetFingerprint(publicKey) });
  }
  const nodeKey = publicKeyOf(directory.read("node.key"));
  const record = await readNodeRecord(storage, node);
  if (record === undefined || !(await replaceNodeRecord(storage, { record, next: { ...record, nodeKey } }))) return;
  const users = server.tokenUsers();
  const tokenUsers = { old: limitReportedPods(users.old), new: limitReportedPods(users.new) };
  const progress = unrefreshedPods && { unrefreshedPods, tokenUsers };
  const next: RotationReport =
    stored?.nodeKey !== undefined && stored.nodeKey !== nodeKey
      ? { ...stored, isContested: true }
      : { ...stored, rotationId: rotation.id, node, nodeKey, ...progress };
  await replaceRotationReport(storage, rotation, { stored, next });
}
