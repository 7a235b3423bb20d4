/** Tells the user what a rotation replaces, and what only they can replace. */
import { type Client, resourceReferences } from "#api/client/index.ts";
import { keyOf } from "#api/index.ts";
import { type UserCredential, usersPath } from "#api/kubun/index.ts";
import type { Report } from "#cli/index.ts";
import { formatTable, oneLine } from "#cli/output/index.ts";
import { hasStorageCredentials, listTargetSecrets } from "#features/backup/cli/replace-password.ts";
import { listIngressSecrets } from "#features/ingress/app/certificates/replace-keys.ts";
import { readJson } from "#lib/base/index.ts";
import type { IngressKeysOutcome } from "./stored-secrets.ts";

const ownSecrets = [
  ["node keys, pod network keys", "a node's identity and its traffic"],
  ["five CAs and their certificates", "the API, kubelets, Raft, the etcd API and extension servers"],
  ["ServiceAccount key and tokens", "the API, as any ServiceAccount"],
  ["join and bootstrap tokens", "joining the cluster"],
  ["encryption key", "the Secrets in the store"],
  ["backup password and repositories", "all backups"],
  ["Ingress CA, host keys, ACME account", "impersonating your sites"],
] as const;

export interface ServerSettings {
  readonly snapshotLocation: string | undefined;
  readonly encryptionConfigFile: string | undefined;
}

/** @param startedMs when the rotation began, if the plan continues one */
export function describeRotationPlan(
  settings: ServerSettings,
  removals: readonly string[],
  startedMs?: number,
): Report {
  const started = startedMs === undefined ? undefined : new Date(startedMs).toISOString();
  const scope = started
    ? `Continuing the rotation that began at ${started}. A later theft needs another run.\n`
    : describeScope(settings);
  const removal = removals.length === 0 ? "" : `This removes ${removals.join(", ")} from the cluster.\n`;
  return { text: scope + removal, data: { replaces: ownSecrets.map(([secret]) => secret), removals, started } };
}

function describeScope({ snapshotLocation }: ServerSettings): string {
  const snapshots =
    snapshotLocation === undefined
      ? ""
      : `Snapshots in ${snapshotLocation} will contain the new keys, unencrypted. If the thief can read them, change that first.\n`;
  return (
    `This replaces or revokes:\n\n${formatTable(["SECRET", "OPENS"], ownSecrets)}\n` +
    "Applications keep serving. For a minute or two, pods cannot read Secrets or change most objects through the API,\n" +
    "and logs and exec are unavailable. A volume move or restore that is running may fail, and must then be repeated.\n" +
    `Every kubeconfig and token outside the cluster stops working.\n${snapshots}`
  );
}

/** Something that only the user can do. */
interface Task {
  readonly type: string;
  readonly action: string;
  readonly items: readonly string[];
}

export interface RotationReport {
  readonly replaced: readonly string[];
  readonly backupPassword?: string;
  readonly remaining: readonly Task[];
}

export async function collectRotationReport(
  client: Client,
  input: ServerSettings &
    IngressKeysOutcome & { readonly stalePods: readonly string[]; readonly backupPassword?: string },
): Promise<Report> {
  const { backupPassword, hasIngressCa, snapshotLocation, encryptionConfigFile } = input;
  const targets = await listTargetSecrets(client);
  const ownKeys = new Set([...targets.map(keyOf), ...(await listIngressSecrets(client))]);
  const fieldSelector = "type!=kubernetes.io/service-account-token";
  const { items } = await client.list(resourceReferences.secrets, { metadataOnly: true, fieldSelector });
  const secrets = items.filter((secret) => !ownKeys.has(keyOf(secret)));
  const task = (type: string, action: string, all: readonly (string | false | undefined)[]): Task => ({
    type,
    action,
    items: all.filter((item) => typeof item === "string"),
  });
  const tasks = [
    task("Users", 'Give these users new kubeconfigs with "agent user add"', await findLockedOutUsers(client)),
    task("Pods", "Restart these pods, which still use an old token", input.stalePods),
    task("Secrets", "Change the values of these Secrets", secrets.map(keyOf)),
    task("StorageCredentials", "Change the storage credentials of these backup targets and snapshot locations", [
      ...targets.filter(hasStorageCredentials).map(keyOf),
      snapshotLocation?.startsWith("s3:") && snapshotLocation,
    ]),
    task("EncryptionConfiguration", "Replace the keys in this file", [encryptionConfigFile]),
    task("IngressCa", "Make your clients trust the new Ingress CA instead of the old one", [
      hasIngressCa && "agent certs ingress-ca",
    ]),
    task(
      "HostCertificates",
      'These certificates still have their old keys. Delete unused ones, and see "agent status" for others',
      input.unrenewedCertificates,
    ),
    task(
      "SkippedCertificates",
      "These Secrets were skipped, and keep their old keys. Delete them, and kubun reissues those that a route uses",
      input.skippedCertificates,
    ),
    task("Acme", "Ask your ACME provider to do what kubun could not", input.acmeRefusals),
    task("Files", "If a whole disk was stolen, change the credentials that you keep in", [
      "volumes, ConfigMaps and environment variables",
      "the node's configuration files, such as those for registries, DNS providers, node pools and an external etcd",
    ]),
  ];
  const data = {
    replaced: ownSecrets.map(([secret]) => secret),
    ...(backupPassword && { backupPassword }),
    remaining: tasks.filter((each) => each.items.length > 0),
  };
  return { text: formatRotationReport(data), data };
}

async function findLockedOutUsers(client: Client): Promise<readonly string[]> {
  const all = ((await readJson(await client.raw(usersPath))) as readonly UserCredential[]).filter(
    // A discovered certificate may be the thief's.
    ({ source }) => source !== "server" && source !== "discovered",
  );
  const having = (status: UserCredential["status"]) =>
    new Set(all.filter((each) => each.status === status).map(({ name }) => name));
  return [...having("invalid").difference(having("active"))].sort();
}

function formatRotationReport({ backupPassword, remaining }: RotationReport): string {
  const backups =
    backupPassword === undefined
      ? 'Restoring an earlier snapshot brings the old keys back, so run "agent snapshot save" now.\n'
      : `Store the new backup password outside the cluster, and keep the old one for older backups:\n\n  ${backupPassword}\n\n` +
        'Restoring an earlier backup brings the old keys back, so run "agent backup create" now.\n';
  const tasks = remaining.map(
    ({ action, items }) => `\n${action}:\n${items.map((item) => `  ${oneLine(item)}\n`).join("")}`,
  );
  return (
    `The cluster's credentials were replaced. Get a new kubeconfig with "sudo agent kubeconfig".\n\n${backups}${tasks.join("")}\n` +
    "This does not undo what a thief has already done. Check the audit log for changes that you did not make.\n"
  );
}
