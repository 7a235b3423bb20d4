/** The backups' part of `agent rotate-credentials`. */
import { type Client, listIfServed, resourceReferences } from "#api/client/index.ts";
import type { Secret } from "#api/types/core.v1.ts";
import { systemRandom } from "#lib/base/io.ts";
import { backupSecretNamespace as namespace } from "../api/backups.ts";
import {
  generationOfPassword,
  passwordForGeneration,
  storageCredentialsOf,
  withNewPassword,
} from "../api/generations.ts";
import { backups, backupSchedules } from "../api/kinds/backup.ts";
import { isTargetSecretName, newPassword } from "../api/target-secret.ts";

/** Includes the Secrets of targets that have no backup left, because the next backup there would use their password. */
export async function listTargetSecrets(client: Client): Promise<readonly Secret[]> {
  const users = [...(await listIfServed(client, backups)), ...(await listIfServed(client, backupSchedules))];
  const names = new Set(users.map(({ spec }) => spec.target.secretName));
  const { items } = await client.list(resourceReferences.secrets, { namespace });
  return items.filter(
    ({ metadata: { name = "" }, data }) => data?.["password"] && (names.has(name) || isTargetSecretName(name)),
  );
}

export const hasStorageCredentials = ({ data = {} }: Secret): boolean => storageCredentialsOf(data).length > 0;

export const findRunningBackup = async (client: Client): Promise<string | undefined> =>
  (await listIfServed(client, backups)).find(({ status }) => status?.phase === "Running")?.metadata.name;

/**
 * Gives all targets one new password. Idempotent for a generation.
 *
 * @returns the password, or undefined if the cluster has no backup target
 */
export async function replaceBackupPassword(client: Client, generation: string): Promise<string | undefined> {
  const secrets = await listTargetSecrets(client);
  if (secrets.length === 0) return undefined;
  const password =
    secrets.map(({ data }) => data!["password"]!).find((each) => generationOfPassword(each) === generation) ??
    passwordForGeneration(generation, newPassword(systemRandom));
  for (const secret of secrets.filter(({ data }) => data!["password"] !== password))
    await client.update(resourceReferences.secrets, { ...secret, data: withNewPassword(secret.data!, password) });
  return atob(password);
}
