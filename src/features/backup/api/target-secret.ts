/** The Secret with a backup target's password and credentials. Passwords are in base64. */
import { sha256 } from "@noble/hashes/sha2.js";
import { type Client, resourceReferences, undefinedIfNotFound } from "#api/client/index.ts";
import type { Secret } from "#api/types/core.v1.ts";
import type { Random } from "#lib/base/index.ts";
import { trimPassword } from "../restic/index.ts";
import { backupSecretNamespace as namespace, finishedBackups } from "./backups.ts";
import { previousPasswords } from "./generations.ts";
import { type Backup, backups, backupSchedules, type BackupTarget } from "./kinds/backup.ts";
import type { ParsedTarget } from "./target-url.ts";

const { secrets } = resourceReferences;

type RandomSource = Pick<Random, "bytes">;

export interface TargetHistory {
  /** Newest first. */
  readonly finished: readonly Backup[];
  /** The targets of the schedules, and then those of the usable backups. */
  readonly known: readonly BackupTarget[];
}

export interface TargetSecretRequest {
  readonly location: string;
  readonly credentials: ParsedTarget["credentials"];
  /** The user's password, if any, followed by other forms of it. */
  readonly passwords: readonly string[];
  readonly random: RandomSource;
}

/**
 * - `Replaced`: a credential rotation has replaced the user's password.
 * - `Different`: the target's backups use another one.
 * - `Missing`: the target has backups, and neither the cluster nor the user has a password.
 */
export type PasswordRefusal = "Replaced" | "Different" | "Missing";

export type TargetSecretPlan =
  | { readonly name: string; readonly refusal: PasswordRefusal }
  | {
      readonly name: string;
      readonly refusal?: undefined;
      /** Set if the user may have no copy of the password yet. */
      readonly passwordToKeep: string | undefined;
      readonly save: () => Promise<unknown>;
    };

/** All targets share one password, unless the user provides a different password for a new target. */
export async function planTargetSecret(
  client: Client,
  { finished, known }: TargetHistory,
  { location, credentials, passwords, random }: TargetSecretRequest,
): Promise<TargetSecretPlan> {
  const name = known.find((each) => each.location === location)?.secretName ?? secretNameOf(location);
  const read = (secretName: string) => undefinedIfNotFound(client.get(secrets, { namespace, name: secretName }));
  const present = await read(name);
  const newest = known[0] && (await read(known[0].secretName));
  const ofLocation = finished.filter(({ spec }) => spec.target.location === location);
  const { refusal, chosen } = choosePassword(passwords, ofLocation, { present, newest });
  if (refusal) return { name, refusal };

  const password = chosen ?? btoa(newPassword(random));
  const secret = {
    metadata: { ...present?.metadata, namespace, name },
    data: { ...present?.data, ...secretDataOf(password, credentials) },
  };
  // The user may not have saved the password that a failed attempt showed, so keep showing it until a backup has
  // succeeded.
  const isNew = chosen === undefined || (passwords.length === 0 && known.length === 0);
  return {
    name,
    passwordToKeep: isNew ? password : undefined,
    save: () => (present ? client.update(secrets, secret) : client.create(secrets, secret)),
  };
}

export async function readTargetHistory(client: Client): Promise<TargetHistory> {
  const [made, schedules] = await Promise.all([client.list(backups, {}), client.list(backupSchedules, {})]);
  const finished = finishedBackups(made.items);
  return { finished, known: [...schedules.items, ...finished.filter(isUsable)].map(({ spec }) => spec.target) };
}

const isUsable = ({ status }: Backup): boolean => status!.phase !== "Failed";

/** Returns neither field if a new password is needed. */
function choosePassword(
  forms: readonly string[],
  ofLocation: readonly Backup[],
  { present, newest }: Readonly<Record<"present" | "newest", Secret | undefined>>,
): { readonly refusal?: PasswordRefusal; readonly chosen?: string | undefined } {
  const [given] = forms;
  const stored = present?.data?.["password"];
  const replaced = [present, newest].flatMap((secret) => previousPasswords(secret?.data ?? {}));
  if (replaced.some((former) => forms.includes(trimPassword(former)))) return { refusal: "Replaced" };
  const usable = ofLocation.filter(isUsable);
  const isUsed = usable.length > 0;
  // A password that was re-entered after its Secret was lost may be wrong. Only a later successful backup proves that
  // the password is right.
  const isProven = usable.some(
    ({ metadata }) => metadata.creationTimestamp! >= (present?.metadata.creationTimestamp ?? ""),
  );
  const mayReplace = ofLocation[0]?.status!.phase === "Failed" && !isProven;
  if (isUsed && !mayReplace && given && stored && !forms.includes(trimPassword(stored)))
    return { refusal: "Different" };
  if (isUsed && !given && !stored) return { refusal: "Missing" };
  return { chosen: (isUsed && !mayReplace ? stored : undefined) ?? given ?? stored ?? newest?.data?.["password"] };
}

/** Returns the `data` field of the target's Secret. */
export const secretDataOf = (password: string, credentials: ParsedTarget["credentials"]): Record<string, string> => ({
  ...Object.fromEntries(
    Object.entries(credentials).map(([name, value]) => [name, new TextEncoder().encode(value).toBase64()]),
  ),
  password,
});

const secretNameOf = (location: string): string =>
  `backup-${sha256(new TextEncoder().encode(location)).toHex().slice(0, 10)}`;

export const isTargetSecretName = (name: string): boolean => /^backup-[0-9a-f]{10}$/.test(name);

/** Not in base64. */
export const newPassword = (random: RandomSource): string => random.bytes(16).toHex().match(/.{4}/g)!.join("-");
