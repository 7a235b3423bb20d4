/** Replaces the secrets that are kept in the store. */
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

export async function replaceEncryptionKey({ io, agent }: RotationContext, { id, completedSteps }: RotationProgress) {
  if (completedSteps.includes("encryption")) return;
  await awaitReencryption(io, agent, await callAdminSocket(agent, "addEncryptionKey"));
  await callAdminSocket(agent, "completeRotationStep", { id, step: "encryption" });
}

/** Returns the new password, or undefined if the cluster has no backup target. */
export async function replaceRepositoryPassword(
  { io, agent, connect }: RotationContext,
  { id, completedSteps }: RotationProgress,
): Promise<string | undefined> {
  const password = await replaceBackupPassword(await connect(), id);
  // Backups use it from here on, even if a later step fails.
  if (password !== undefined) io.error(`The new backup password is ${password}\n`);
  if (!completedSteps.includes(passwordRotationStep))
    await callAdminSocket(agent, "completeRotationStep", { id, step: passwordRotationStep });
  return password;
}

export interface IngressKeysOutcome {
  readonly hasIngressCa: boolean;
  /** The Secrets of host certificates that still have their old key, as `namespace/name`. */
  readonly unrenewedCertificates: readonly string[];
  /** The Secrets that could not be marked for renewal, each with the cause. */
  readonly skippedCertificates: readonly string[];
  readonly acmeRefusals: readonly string[];
}

export async function replaceIngressKeys(
  { io, connect }: RotationContext,
  { id }: RotationProgress,
): Promise<IngressKeysOutcome> {
  const client = await connect();
  const hasIngressCa = await replaceIngressCa(client, io.clock, id);
  const skippedCertificates = await expireHostCertificates(client, id);
  const unrenewedCertificates = await awaitHostCertificates(io, client);
  const acmeRefusals = await withProgress(io, "revoking ACME certificates", () =>
    deactivateAcmeAccount(client, io.clock),
  );
  return { hasIngressCa, unrenewedCertificates, skippedCertificates, acmeRefusals };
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
