/**
 * The steps of a credential rotation, in order (docs/internals/security.md#rotation-after-a-theft). A secret is
 * replaced only after everything that could read it. All progress is in the store, so an interrupted rotation continues
 * by running the same steps again.
 */
import { callAdminSocket } from "#app/index.ts";
import type { PrintReport } from "#cli/index.ts";
import { awaitPhase, replaceNodeKeys } from "./cluster-keys.ts";
import type { RotationContext } from "./context.ts";
import { collectRotationReport, type ServerSettings } from "./report.ts";
import { replaceEncryptionKey, replaceIngressKeys, replaceRepositoryPassword } from "./stored-secrets.ts";

/**
 * Replaces every credential, and prints what is left for the user to do.
 *
 * @param approvedId the rotation to continue, if the administrator has already approved its node keys
 * @returns the exit code, which is 1 if the administrator rejects the node keys, or if a certificate was skipped
 */
export async function rotate(
  context: RotationContext,
  settings: ServerSettings,
  print: PrintReport,
  approvedId?: string,
): Promise<number> {
  const id = approvedId ?? (await replaceNodeKeys(context));
  if (id === undefined) return 1;

  // The leader carries out these phases even if this command exits (src/cluster/credential-rotation).
  await awaitPhase(context, id, "authorities", "replacing CAs and certificates");
  await awaitPhase(context, id, "tokens", "replacing ServiceAccount tokens");
  const progress = await awaitPhase(context, id, "tokenKey", "revoking the old tokens");

  // No old credential can read the store anymore. No new secret is stored under the old encryption key.
  await replaceEncryptionKey(context, progress);
  const backupPassword = await replaceRepositoryPassword(context, progress);
  const ingress = await replaceIngressKeys(context, progress);

  const outcome = { ...settings, ...ingress, backupPassword, stalePods: progress.stalePods };
  const report = await collectRotationReport(await context.connect(), outcome);
  const { isExposed } = await awaitPhase(context, id, "tokenKey", "checking the new keys");
  // Printed before the rotation ends, because only a run that continues it can show the new password again.
  if (!isExposed) print(report);
  await callAdminSocket(context.agent, "finishRotation", { id });
  if (!isExposed) return ingress.skippedCertificates.length + ingress.acmeRefusals.length > 0 ? 1 : 0;

  context.io.error("A removed server or a restored snapshot has the new keys too, so they are replaced once more.\n");
  return rotate(context, settings, print);
}
