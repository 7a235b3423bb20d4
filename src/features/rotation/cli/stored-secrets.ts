/** Replaces the secrets that are kept in the store. This runs last, when no old credential can read the store. */
import type { Client } from "#api/client/index.ts";
import { keyOf } from "#api/index.ts";
import { callAdminSocket } from "#app/index.ts";
import { awaitReencryption } from "#cli/commands/index.ts";
import { awaitResult } from "#cli/connection/index.ts";
import { type Io, withProgress } from "#cli/index.ts";
import type { RotationProgress } from "#cluster/credential-rotation/index.ts";
import { passwordRotationStep } from "#features/backup/api/generations.ts";
import { replaceBackupPassword } from "#features/backup/cli/replace-password.ts";
import {
  expireHostCertificates,
  findExpiredCertificates,
  isIssuedByAcme,
  replaceIngressCa,
  deactivateAcmeAccount,
} from "#features/ingress/app/certificates/replace-keys.ts";
import type { RotationContext } from "./context.ts";

export interface StoredSecretsOutcome {
  /** Undefined if the cluster has no backup target. */
  readonly backupPassword: string | undefined;
  readonly hasIngressCa: boolean;
  /** The Secrets of host certificates that still have their old key, as `namespace/name`. */
  readonly unrenewedCertificates: readonly string[];
  readonly acmeRefusals: readonly string[];
}

export async function replaceStoredSecrets(
  { io, agent, connect }: RotationContext,
  { id, completedSteps }: RotationProgress,
): Promise<StoredSecretsOutcome> {
  const once = async (step: string, work?: () => Promise<unknown>): Promise<void> => {
    if (completedSteps.includes(step)) return;
    await work?.();
    await callAdminSocket(agent, "completeRotationStep", { id, step });
  };
  // First, so that no new secret is stored under the old key.
  await once("encryption", async () => awaitReencryption(io, agent, await callAdminSocket(agent, "addEncryptionKey")));

  const client = await connect();
  const backupPassword = await replaceBackupPassword(client, id);
  // Backups use it from here on, even if a later step fails.
  if (backupPassword !== undefined) io.error(`The new backup password is ${backupPassword}\n`);
  await once(passwordRotationStep);

  const hasIngressCa = await replaceIngressCa(client, io.clock, id);
  await expireHostCertificates(client, id);
  const unrenewedCertificates = await awaitHostCertificates(io, client);
  const acmeRefusals = await withProgress(io, "revoking ACME certificates", () =>
    deactivateAcmeAccount(client, io.clock),
  );
  return { backupPassword, hasIngressCa, unrenewedCertificates, acmeRefusals };
}

/** How long to wait for the next certificate. One that no route uses is never renewed. */
const patienceMs = { cluster: 15_000, acme: 150_000 };

/** Returns the certificates that were not renewed. */
async function awaitHostCertificates(io: Io, client: Client): Promise<readonly string[]> {
  let last = { count: Infinity, sinceMs: 0 };
  const expired = await awaitResult(io, {
    activity: "renewing the Ingress's certificates",
    read: () => findExpiredCertificates(client),
    pendingOf(left) {
      const nowMs = io.clock.monotonicMs();
      if (left.length < last.count) last = { count: left.length, sinceMs: nowMs };
      const isLate = nowMs - last.sinceMs >= patienceMs[left.some(isIssuedByAcme) ? "acme" : "cluster"];
      return left.length === 0 || isLate ? undefined : `${left.length} left`;
    },
    stallMsMax: 2 * patienceMs.acme,
    advice: 'Run "agent status" for the cause.',
  });
  return expired.map(keyOf);
}
