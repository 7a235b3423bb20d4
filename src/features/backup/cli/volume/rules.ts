/** Implements `agent volume include` and `agent volume exclude`, which write BackupRules. */
import { resolve } from "node:path";
import { type Client, ignoreAlreadyExists, resourceReferences } from "#api/client/index.ts";
import { hostPathId, isSystemPath, parseHostPathId } from "#api/index.ts";
import { dataPaths, readNodeFile } from "#app/index.ts";
import {
  checkNodeName,
  type ConnectionOptions,
  findDataDirectory,
  type LocalNodeOptions,
  openSession,
} from "#cli/connection/index.ts";
import { type Io, UsageError } from "#cli/index.ts";
import { formatData, isDataFormat } from "#cli/output/index.ts";
import { isWithin, shellQuoteIfNeeded } from "#lib/base/index.ts";
import {
  type BackupRule,
  backupRules,
  type BackupSource,
  excludeFromBackupLabel,
  findBackupSources,
  newBackupRule,
  nfsShareId,
} from "../../api/index.ts";

const { nodes, persistentVolumeClaims: claims, persistentVolumes: volumes, pods } = resourceReferences;
const merge = { type: "merge" } as const;

export async function setBackupRule(
  io: Io,
  action: BackupRule["spec"]["action"],
  argument: string,
  options: ConnectionOptions & {
    readonly output?: string;
    readonly allowEmpty?: boolean;
    readonly ignoreSize?: boolean;
  },
): Promise<void> {
  const { client, namespace } = await openSession(io, options);
  const id = backupSourceIdOf(argument, namespace, options);
  const sources = await readSources(client);
  const hostPath = parseHostPathId(id);
  if (hostPath !== undefined) await checkHostPath(client, { id, ...hostPath }, action, sources);
  else if (!id.startsWith("nfs://")) {
    const [claimNamespace, name = ""] = id.split("/");
    const claim = await client.get(claims, { namespace: claimNamespace, name });
    if (action === "Include" && claim.spec?.volumeMode === "Block")
      throw new UsageError(
        `${id} is a raw block device, which cannot be backed up; exclude it and use its application's backup tools`,
      );
    if (action === "Include" && claim.metadata.labels?.[excludeFromBackupLabel] !== undefined) {
      const patch = { metadata: { labels: { [excludeFromBackupLabel]: null } } };
      await client.patch(claims, { namespace: claimNamespace, name }, patch, merge);
    }
  }
  const { allowEmpty, ignoreSize } = options;
  const wanted = newBackupRule({
    source: id,
    action,
    ...(allowEmpty && { allowEmpty }),
    ...(ignoreSize && { ignoreSize }),
  });
  // Each flag is the remedy for one problem, and must not bring back the other.
  const spec = allowEmpty || ignoreSize ? wanted.spec : { allowEmpty: null, ignoreSize: null, ...wanted.spec };
  const rule =
    (await ignoreAlreadyExists(client.create(backupRules, wanted))) ??
    (await client.patch(backupRules, { name: wanted.metadata.name }, { spec }, merge));
  if (isDataFormat(options.output)) return io.out(formatData(rule, options.output));
  if (allowEmpty) return io.out(`${id} is included in backups, and may be empty.\n`);
  io.out(
    action === "Include"
      ? `${id} is included from the next backup on. To back up now, run "agent backup create".\n`
      : `${id} is excluded from backups. Earlier backups keep their copies.\n`,
  );
}

async function checkHostPath(
  client: Client,
  { id, nodeName, path }: { readonly id: string; readonly nodeName: string; readonly path: string },
  action: BackupRule["spec"]["action"],
  sources: readonly BackupSource[],
): Promise<void> {
  // The rule for a deleted node must remain editable.
  if (nodeName !== "*" && !sources.some((each) => each.id === id)) await checkNodeName(client, nodeName);
  if (action === "Include" && isSystemPath(path))
    throw new UsageError(`${path} is a system path, a device or a socket, which cannot be backed up`);
  const outer = sources.find(
    (each) =>
      each.decision === "Included" &&
      !each.volume &&
      each.nodeName === nodeName &&
      each.path !== undefined &&
      each.id !== id &&
      isWithin(path, each.path),
  );
  if (action === "Exclude" && outer !== undefined) {
    throw new UsageError(
      `${id} is backed up as part of ${outer.id}; exclude that first with "agent volume exclude ${shellQuoteIfNeeded(outer.id)}"`,
    );
  }
}

/**
 * Converts an argument to a BackupSource ID. A bare claim name is in `namespace`, and a bare path is on this machine.
 */
export function backupSourceIdOf(argument: string, namespace: string, options: LocalNodeOptions): string {
  const [, server, share] = /^nfs:\/\/([^/]+)(\/.*)?$/.exec(argument) ?? [];
  if (server !== undefined) return nfsShareId({ server, path: share ?? "/" });
  const hostPath = parseHostPathId(argument);
  if (hostPath !== undefined) return hostPathId(hostPath.nodeName, hostPath.path);
  if (/^\.{0,2}\//.test(argument)) {
    const nodeName = readNodeFile(dataPaths(findDataDirectory(options)).node)?.nodeName;
    if (nodeName !== undefined) return hostPathId(nodeName, resolve(argument));
    throw new UsageError(`no node runs on this machine; use NODE:${resolve(argument)}`);
  }
  if (/^([a-z0-9-]+\/)?[a-z0-9.-]+$/.test(argument))
    return argument.includes("/") ? argument : `${namespace}/${argument}`;
  throw new UsageError(
    `${argument} is not a claim name, NODE:/PATH or nfs://SERVER/PATH; "agent volume list" shows the valid names`,
  );
}

async function readSources(client: Client): Promise<readonly BackupSource[]> {
  const [allVolumes, allClaims, allPods, rules, allNodes] = await Promise.all([
    client.list(volumes, {}),
    client.list(claims, {}),
    client.list(pods, {}),
    client.list(backupRules, {}),
    client.list(nodes, {}),
  ]);
  return findBackupSources({
    volumes: allVolumes.items,
    claims: allClaims.items,
    pods: allPods.items,
    rules: rules.items,
    nodeNames: allNodes.items.map(({ metadata }) => metadata.name),
  });
}
