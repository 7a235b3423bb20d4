/**
 * Flags that select a backup target and unlock it: `--to`, `--from`, the password and the restic backend credentials.
 */
import { createHash } from "node:crypto";
import { resolve } from "node:path";
import { type Client, undefinedIfNotFound, resourceReferences } from "#api/client/index.ts";
import { dataPaths, readNodeFile } from "#app/index.ts";
import { checkNodeName, findDataDirectory, type LocalNodeOptions } from "#cli/connection/index.ts";
import { defineFlags, type Io, type OptionsOf, parseIntegerFlag, UsageError } from "#cli/index.ts";
import {
  backupLimitSecondsMax,
  backups,
  backupSchedules,
  backupSecretNamespace as namespace,
  type BackupTarget,
  finishedBackups,
  peerNodesBackupTarget,
  repositoryHostOf,
  nodeBackupTarget,
} from "#features/backup/api/index.ts";
import { resticBackends, backendEnvFor } from "#features/backup/restic/index.ts";
import { trimPassword } from "#features/backup/restic/io.ts";
import { decodeText, parseDuration, withoutByteOrderMark } from "#lib/base/index.ts";
import { readUserBytes } from "#lib/base/io.ts";
import { previousPasswords } from "../api/generations.ts";

export const credentialFlags = defineFlags()
  .option("--password-file <file>", "password or key file (default: $RESTIC_PASSWORD_FILE, $RESTIC_PASSWORD)")
  .option("--cacert <file>", "CA certificate of the S3 or REST server")
  .option("--ssh-key <file>", "private key for SFTP (default: root's key on each node)")
  .option("--known-hosts <file>", "host keys of the SFTP server (default: root's known_hosts on each node)");

export type CredentialOptions = OptionsOf<typeof credentialFlags>;

/** The flags that `prepareBackupTarget` reads. */
export const targetFlags = defineFlags()
  .option("--to <target>", "nodes, a directory on this machine, or a restic URL (default: the last target, or nodes)")
  .option("--copies <n>", "with --to nodes: number of other nodes that store a copy (default: 2)")
  .option("--hook-budget <time>", "total time allowed for hooks, per namespace and node (default: 10m)")
  .option("--timeout <time>", "timeout for each node and each repository operation (default: 6h)")
  .with(credentialFlags);

type TargetOptions = OptionsOf<typeof targetFlags> & LocalNodeOptions & { readonly suspend?: boolean | undefined };

export interface ParsedTarget {
  /** A restic URL without a password, an absolute path, `nodes`, or `node:NODE:/DIRECTORY`. */
  readonly url: string;
  readonly credentials: Readonly<Record<string, string>>;
}

/** Parses `--to` or `--from`. Credentials are collected from the URL, the flags and restic's environment variables. */
export function parseBackupTarget(text: string, options: CredentialOptions): ParsedTarget {
  const [, scheme] = /^([a-z0-9]+):/.exec(text) ?? [];
  if (/^(local:)?\s*$/.test(text)) throw new UsageError("the backup target is empty; specify a directory or a URL");
  // ssh would parse such a host or user as an option.
  if (/^sftp:(\/\/)?([^@/]*@)?-/.test(text)) throw new UsageError("a host or user name cannot begin with a dash");
  if (text.includes(",")) throw new UsageError("the backup target must not contain a comma");
  if (text === peerNodesBackupTarget || repositoryHostOf(text)?.directory?.startsWith("/"))
    return { url: text, credentials: {} };
  if (scheme === undefined || scheme === "local") return { url: resolve(text.replace(/^local:/, "")), credentials: {} };
  if (!resticBackends.includes(scheme) || /^s3:\/\/[^./:]+(\/|$)/.test(text)) {
    throw new UsageError(
      `${scheme}:… is not a valid backup target; use a directory, nodes, node:NODE:/DIRECTORY, s3:https://HOST/BUCKET, ` +
        "sftp:USER@HOST:/DIRECTORY or rest:https://HOST:PORT/",
    );
  }
  const [userInfo = "", user, password = ""] =
    (scheme === "rest" && /(?<=:\/\/)([^:/@]+)(?::([^/]*))?@/.exec(text)) || [];
  const files = { caCertificate: options.cacert, sshKey: options.sshKey, knownHosts: options.knownHosts };
  const credentials = {
    ...backendEnvFor(text, process.env),
    ...(user && { RESTIC_REST_USERNAME: decodeURIComponent(user), RESTIC_REST_PASSWORD: decodeURIComponent(password) }),
    ...Object.fromEntries(
      Object.entries(files).flatMap(([name, path]) => (path ? [[name, decodeText(read(path), path)]] : [])),
    ),
  };
  return { url: text.replace(userInfo, "").replace(/\/+$/, ""), credentials };
}

/**
 * Returns the password from `--password-file` or restic's environment variables in base64, as restic reads it. The forms
 * with a byte order mark follow, which repositories from 6773f193d and earlier may have.
 */
export function readResticPasswords({
  passwordFile = process.env["RESTIC_PASSWORD_FILE"],
}: CredentialOptions): readonly string[] {
  const raw = (passwordFile ? read(passwordFile) : Buffer.from(process.env["RESTIC_PASSWORD"] ?? "")).toBase64();
  const password = passwordFile ? decodePassword(raw) : trimPassword(raw);
  if (password === "" && passwordFile) throw new UsageError(`the password file ${passwordFile} is empty`);
  return password === "" ? [] : [...new Set([password, trimPassword(raw), btoa(`\xef\xbb\xbf${atob(password)}`)])];
}

const decodePassword = (base64: string): string =>
  trimPassword(withoutByteOrderMark(Uint8Array.fromBase64(base64)).toBase64());

function read(path: string): Uint8Array {
  try {
    return readUserBytes(path);
  } catch (error) {
    throw new UsageError(`cannot read ${path}: ${(error as Error).message}`);
  }
}

/** Returns the `data` field of the target's Secret. */
export const secretDataOf = (password: string, credentials: ParsedTarget["credentials"]): Record<string, string> => ({
  ...Object.fromEntries(Object.entries(credentials).map(([name, value]) => [name, Buffer.from(value).toBase64()])),
  password,
});

/**
 * Returns the target, and a function that writes its Secret. Without `--to`, the target defaults to `usual`, then to the
 * target that the cluster already uses, then to `nodes`. All targets share one password, unless the user provides a
 * different password for a new target.
 */
export async function prepareBackupTarget(
  io: Io,
  client: Client,
  options: TargetOptions,
  usual?: BackupTarget,
): Promise<{ readonly target: BackupTarget; readonly saveSecret: () => Promise<void> }> {
  const [made, schedules] = await Promise.all([client.list(backups, {}), client.list(backupSchedules, {})]);
  const usable = finishedBackups(made.items).filter(({ status }) => status!.phase !== "Failed");
  const known = [...schedules.items, ...usable].map(({ spec }) => spec.target);
  const { url, credentials } = parseBackupTarget(
    options.to ?? usual?.location ?? known[0]?.location ?? peerNodesBackupTarget,
    options,
  );
  const location = url.startsWith("/") ? nodeBackupTarget(localNodeFor(url, options), url) : url;
  const hostName = repositoryHostOf(location)?.nodeName;
  if (options.to !== undefined) await checkNodeName(client, hostName);
  else if (
    hostName &&
    !options.suspend &&
    !(await undefinedIfNotFound(client.get(resourceReferences.nodes, { name: hostName })))
  )
    throw new UsageError(
      `the backups went to ${location}, but ${hostName} has left the cluster; choose another target with --to`,
    );
  const before = known.find((each) => each.location === location);
  const name = before?.secretName ?? `backup-${createHash("sha256").update(location).digest("hex").slice(0, 10)}`;
  const copies =
    options.copies === undefined ? before?.copies : parseIntegerFlag("--copies", options.copies, { min: 1 });
  const limitsBefore = usual ?? before;
  const hookBudgetSeconds = parseLimit("--hook-budget", options.hookBudget) ?? limitsBefore?.hookBudgetSeconds;
  const timeoutSeconds = parseLimit("--timeout", options.timeout) ?? limitsBefore?.timeoutSeconds;
  if (
    location === peerNodesBackupTarget &&
    (await client.list(resourceReferences.nodes, { limit: 2 })).items.length < 2
  ) {
    throw new UsageError(
      "the cluster has no other node to store a backup on; specify a target, such as --to /mnt/disk/kubun",
    );
  }

  const readSecret = (secretName: string) =>
    undefinedIfNotFound(client.get(resourceReferences.secrets, { namespace, name: secretName }));
  const present = await readSecret(name);
  const stored = present?.data?.["password"];
  const forms = readResticPasswords(options);
  const [given] = forms;
  const newest = known[0] && (await readSecret(known[0].secretName));
  const replaced = [present, newest].flatMap((secret) => previousPasswords(secret?.data ?? {}));
  if (replaced.some((former) => forms.includes(trimPassword(former)))) {
    throw new UsageError(
      '"agent rotate-credentials" has replaced this password; omit it, and unset RESTIC_PASSWORD and RESTIC_PASSWORD_FILE',
    );
  }
  const isUsed = usable.some(({ spec }) => spec.target.location === location);
  // A password that was re-entered after its Secret was lost may be wrong. Only a later successful backup proves that
  // the password is right.
  const isProven = usable.some(
    ({ metadata, spec }) =>
      spec.target.location === location && metadata.creationTimestamp! >= (present?.metadata.creationTimestamp ?? ""),
  );
  const hasFailed =
    finishedBackups(made.items).find(({ spec }) => spec.target.location === location)?.status!.phase === "Failed";
  const mayReplace = hasFailed && !isProven;
  if (isUsed && !mayReplace && given && stored && !forms.includes(trimPassword(stored))) {
    throw new UsageError(
      `the backups in ${location} use a different password; omit the password to use the one stored in the cluster`,
    );
  }
  if (isUsed && !given && !stored) {
    throw new UsageError(
      `the Secret ${namespace}/${name} with the password for ${location} is missing; pass the password that you saved with --password-file`,
    );
  }
  const inherited = newest?.data?.["password"];
  const chosen = (isUsed && !mayReplace ? stored : undefined) ?? given ?? stored ?? inherited;
  const password = chosen ?? btoa(newPassword());
  const secret = {
    metadata: { ...present?.metadata, namespace, name },
    data: { ...present?.data, ...secretDataOf(password, credentials) },
  };
  const saveSecret = async () => {
    await (present
      ? client.update(resourceReferences.secrets, secret)
      : client.create(resourceReferences.secrets, secret));
    // The user may not have saved the password that a failed attempt printed, so keep printing the password until a
    // backup has succeeded.
    if (chosen === undefined || (given === undefined && known.length === 0)) {
      io.error(
        `Your backups are encrypted with this password. Store it outside the cluster: you cannot restore without it.\n\n  ${atob(password)}\n\n`,
      );
    }
  };
  const target = {
    location,
    secretName: name,
    ...(copies !== undefined && { copies }),
    ...(hookBudgetSeconds && { hookBudgetSeconds }),
    ...(timeoutSeconds && { timeoutSeconds }),
  };
  return { target, saveSecret };
}

/** Returns seconds, or undefined if the flag is absent. */
function parseLimit(flag: string, text: string | undefined): number | undefined {
  if (text === undefined) return undefined;
  const seconds = Math.ceil((parseDuration(text) ?? 0) / 1000);
  if (seconds >= 1 && seconds <= backupLimitSecondsMax) return seconds;
  throw new UsageError(`${flag} must be a duration from 1s to ${backupLimitSecondsMax / 3600}h, such as 30m`);
}

/** Matches the names that `prepareBackupTarget` chooses. */
export const isTargetSecretName = (name: string): boolean => /^backup-[0-9a-f]{10}$/.test(name);

export const newPassword = (): string => crypto.getRandomValues(new Uint8Array(16)).toHex().match(/.{4}/g)!.join("-");

function localNodeFor(directory: string, options: LocalNodeOptions): string {
  const paths = dataPaths(findDataDirectory(options));
  if (`${directory}/`.startsWith(`${resolve(paths.kubelet)}/`)) {
    throw new UsageError(`${paths.kubelet} is reserved for pods and their volumes; choose a directory outside it`);
  }
  const node = readNodeFile(paths.node);
  if (node !== undefined) return node.nodeName;
  throw new UsageError("no node runs on this machine to write to the directory; use --to node:NODE:/DIRECTORY");
}
