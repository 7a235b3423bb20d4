/**
 * Password generations. restic keeps a repository's master key when its password changes, so a password that replaces a
 * stolen one needs new repositories. Such a password begins with its generation, which is appended to the repositories'
 * directory names. The generation of any other password is the empty string.
 *
 * Passwords are in base64, as in the `data` of a target's Secret.
 */
import type { Backup } from "./kinds/backup.ts";

type SecretData = Readonly<Record<string, string>>;

/** The step of a credential rotation that replaces the passwords. No backup may run before it. */
export const passwordRotationStep = "backups";

const formerPrefix = "former-password.";
export const previousPasswordKey = (generation: string): string => formerPrefix + (generation || "initial");

/** `generation` has eight hex digits. */
export const passwordForGeneration = (generation: string, secret: string): string =>
  btoa(`kubun.${generation}.${secret}`);

export const generationOfPassword = (password: string): string =>
  /^\s*kubun\.([0-9a-f]{8})\./.exec(atob(password))?.[1] ?? "";

export const passwordGenerationOf = ({ status }: Backup): string => status?.passwordGeneration ?? "";

export const repositoryDirectory = (name: string, generation: string): string =>
  generation === "" ? name : `${name}.${generation}`;

/** Returns the Secret's current or former password of this generation. */
export function findPassword(data: SecretData, generation: string): string | undefined {
  const { password } = data;
  return password && generationOfPassword(password) === generation ? password : data[previousPasswordKey(generation)];
}

/** Returns the data with a new current password. The former one stays, because older backups need it. */
export function withNewPassword(data: SecretData, password: string): SecretData {
  const { password: former } = data;
  return { ...data, ...(former && { [previousPasswordKey(generationOfPassword(former))]: former }), password };
}

export const previousPasswords = (data: SecretData): readonly string[] =>
  Object.entries(data).flatMap(([key, value]) => (key.startsWith(formerPrefix) ? [value] : []));

/** Returns the entries that unlock the storage. */
export const storageCredentialsOf = (data: SecretData): readonly (readonly [string, string])[] =>
  Object.entries(data).filter(([key]) => key !== "password" && !key.startsWith(formerPrefix));
