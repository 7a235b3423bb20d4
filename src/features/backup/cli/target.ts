/**
 * Flags that select a backup target and unlock it: `--to`, `--from`, the password and the restic backend credentials.
 */
import { resolve } from "node:path";
import { type Client, undefinedIfNotFound, resourceReferences } from "#api/client/index.ts";
import { dataPaths, readNodeFile } from "#app/index.ts";
import { checkNodeName, findDataDirectory, type LocalNodeOptions } from "#cli/connection/index.ts";
import { defineFlags, type Io, type OptionsOf, parseIntegerFlag, UsageError } from "#cli/index.ts";
import {
  backupLimitSecondsMax,
  backupSecretNamespace as namespace,
  type BackupTarget,
  peerNodesBackupTarget,
  repositoryHostOf,
  nodeBackupTarget,
} from "#features/backup/api/index.ts";
import { backendEnvFor, trimPassword } from "#features/backup/restic/index.ts";
import { decodeText, parseDuration, withoutByteOrderMark } from "#lib/base/index.ts";
import { readUserBytes, systemRandom } from "#lib/base/io.ts";
import { planTargetSecret, readTargetHistory } from "../api/target-secret.ts";
import { type ParsedTarget, parseTargetUrl, type TargetUrlFault } from "../api/target-url.ts";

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

/** Parses `--to` or `--from`. Credentials are collected from the URL, the flags and restic's environment variables. */
export function parseBackupTarget(text: string, options: CredentialOptions): ParsedTarget {
  const parsed = parseTargetUrl(text);
  if (typeof parsed === "string") throw new UsageError(urlErrorOf(parsed, text));
  if (parsed.type === "path") return { url: resolve(parsed.url), credentials: {} };
  if (parsed.type === "node") return { url: parsed.url, credentials: {} };
  const files = { caCertificate: options.cacert, sshKey: options.sshKey, knownHosts: options.knownHosts };
  const credentials = {
    ...backendEnvFor(text, process.env),
    ...parsed.credentials,
    ...Object.fromEntries(
      Object.entries(files).flatMap(([name, path]) => (path ? [[name, decodeText(read(path), path)]] : [])),
    ),
  };
  return { url: parsed.url, credentials };
}

const urlErrorOf = (fault: TargetUrlFault, text: string): string =>
  ({
    Empty: "the backup target is empty; specify a directory or a URL",
    Dash: "a host or user name cannot begin with a dash",
    Comma: "the backup target must not contain a comma",
    Scheme:
      `${text.split(":")[0]}:… is not a valid backup target; use a directory, nodes, node:NODE:/DIRECTORY, s3:https://HOST/BUCKET, ` +
      "sftp:USER@HOST:/DIRECTORY or rest:https://HOST:PORT/",
  })[fault];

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

/**
 * Returns the target, and a function that writes its Secret. Without `--to`, the target defaults to `usual`, then to the
 * target that the cluster already uses, then to `nodes`.
 */
export async function prepareBackupTarget(
  io: Io,
  client: Client,
  options: TargetOptions,
  usual?: BackupTarget,
): Promise<{ readonly target: BackupTarget; readonly saveSecret: () => Promise<void> }> {
  const history = await readTargetHistory(client);
  const { known } = history;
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

  const passwords = readResticPasswords(options);
  const secret = await planTargetSecret(client, history, { location, credentials, passwords, random: systemRandom });
  if (secret.refusal) {
    throw new UsageError(
      {
        Replaced:
          '"agent rotate-credentials" has replaced this password; omit it, and unset RESTIC_PASSWORD and RESTIC_PASSWORD_FILE',
        Different: `the backups in ${location} use a different password; omit the password to use the one stored in the cluster`,
        Missing: `the Secret ${namespace}/${secret.name} with the password for ${location} is missing; pass the password that you saved with --password-file`,
      }[secret.refusal],
    );
  }
  const saveSecret = async () => {
    await secret.save();
    if (secret.passwordToKeep !== undefined) {
      io.error(
        `Your backups are encrypted with this password. Store it outside the cluster: you cannot restore without it.\n\n  ${atob(secret.passwordToKeep)}\n\n`,
      );
    }
  };
  const target = {
    location,
    secretName: secret.name,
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

function localNodeFor(directory: string, options: LocalNodeOptions): string {
  const paths = dataPaths(findDataDirectory(options));
  if (`${directory}/`.startsWith(`${resolve(paths.kubelet)}/`)) {
    throw new UsageError(`${paths.kubelet} is reserved for pods and their volumes; choose a directory outside it`);
  }
  const node = readNodeFile(paths.node);
  if (node !== undefined) return node.nodeName;
  throw new UsageError("no node runs on this machine to write to the directory; use --to node:NODE:/DIRECTORY");
}
