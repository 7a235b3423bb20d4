/** Restores the objects in one namespace. Existing objects are never changed, so it is idempotent. */
import { apiVersionOf, imageReferencesOf, resourceReferences, undefinedIfNotFound } from "#api/client/index.ts";
import { imageNamespaceOf, isDigestReference, isNodeReady, type KubeObject } from "#api/index.ts";
import { createIfAbsent, PermanentError } from "#control/controllers/public.ts";
import { linesOf, parseJson } from "#lib/base/index.ts";
import { snapshotContents } from "../../api/backups.ts";
import { backupRules } from "../../api/kinds/backup-rule.ts";
import type { Backup } from "../../api/kinds/backup.ts";
import { type Restore, restores } from "../../api/kinds/restore.ts";
import type { BackupContext } from "../engine.ts";
import { BackupRepositories } from "../repositories.ts";
import { describeRestoredAccess } from "../../api/restore/access.ts";
import { planNamespaceCopy } from "./copy/plan.ts";
import { type PlannedObject, planNamespaceRestore } from "../../api/restore/namespace-plan.ts";
import { readFromAnyCopy } from "./restore-copies.ts";
import { restoreImages } from "./restore-images.ts";
import { restoreObjects, volumeNameOf } from "../../api/restore/restore-objects.ts";

/** The API server accepts no larger object. */
const lineLengthMax = 8 * 2 ** 20;
const namespaceLengthMax = 256 * 2 ** 20;

export interface NamespaceRestoreResult {
  readonly message: string;
  readonly warnings: readonly string[];
}

/** Volume contents are restored by additional Restores, which `restore` owns. */
export async function restoreNamespace(
  context: BackupContext,
  restore: Restore,
  backup: Backup,
): Promise<NamespaceRestoreResult> {
  const { client, engine } = context;
  const { administrator } = engine;
  const { source, name } = restore.spec.namespace!;
  const objects = await readObjects(context, backup, source);
  if (objects.length === 0) throw new PermanentError(`the backup has no namespace ${source}`);
  const present = await undefinedIfNotFound(administrator.get(resourceReferences.namespaces, { name }));
  if (present?.metadata.deletionTimestamp) throw new Error(`the namespace ${name} is still being deleted`);
  const unique = restore.metadata.uid.slice(0, 8);
  const { items: rules } = await client.list(backupRules, {});
  const input = { source, name, objects, volumes: backup.status!.volumes ?? [], rules, unique };
  const { planned, omissions } =
    name === source ? { planned: planNamespaceRestore(input), omissions: [] } : planNamespaceCopy(input);
  const result = await restoreObjects({ ...context, client: administrator }, planned, restore.metadata.uid);
  const { uids, created, claims } = result;
  const failures = [...result.failures];
  await restoreClaims(context, restore, claims, uids);
  const images = objects.flatMap(imageReferencesOf).filter((each) => isDigestReference(each) || imageNamespaceOf(each));
  if (images.length > 0 && backup.status!.images?.length) {
    const digests = [...new Set(images.flatMap((each) => each.split("@")[1] ?? []))];
    failures.unshift(...(await restoreImages(context, backup, { source, target: name, digests })).warnings);
  }
  return {
    message: `${created.length} objects were created, and ${uids.size - created.length} already existed`,
    // The most important come first, because the list may be truncated.
    warnings: [
      ...failures,
      ...created.flatMap(({ wanted }) => describeRestoredAccess(wanted) ?? []),
      ...omissions,
      ...result.warnings,
    ],
  };
}

async function restoreClaims(
  { client }: BackupContext,
  { metadata, spec }: Restore,
  claims: readonly PlannedObject[],
  uids: ReadonlyMap<string, string>,
) {
  const ownerReferences = [
    { apiVersion: apiVersionOf(restores), kind: restores.kind, name: metadata.name, uid: metadata.uid },
  ];
  // A copy has no pods yet whose constraints could choose the node, so volumes that shared a node stay together on it.
  const isCopy = spec.namespace?.name !== spec.namespace?.source;
  const nodes = isCopy ? (await client.list(resourceReferences.nodes, {})).items : [];
  const usable = nodes
    .filter((node) => isNodeReady(node) && !node.spec?.unschedulable)
    .map((node) => node.metadata.name);
  const groups = Map.groupBy(claims, ({ volume }) => (isCopy ? volume?.node : volume?.group));
  for (const [index, [key, group]] of [...groups].entries()) {
    const node = usable.find((name) => name === key);
    const volumes = group.map(({ volume, saved, wanted }) => ({
      source: volume!.name,
      volumeName: volumeNameOf(wanted),
      claimUid: uids.get(saved.metadata.uid!),
    }));
    await createIfAbsent(client, restores, {
      metadata: { name: `${metadata.name}-${index + 1}`, ownerReferences },
      spec: { backupName: spec.backupName, volumes, ...(node && { node }) },
    });
  }
}

async function readObjects(context: BackupContext, backup: Backup, namespace: string): Promise<readonly KubeObject[]> {
  using repositories = await BackupRepositories.of(context, backup);
  return await readFromAnyCopy("the objects", backup.status!.objects, async (name, snapshotId) => {
    const bytes = (await repositories.onLeader(name, "read")).dump(snapshotId, snapshotContents.objects);
    const objects: KubeObject[] = [];
    let length = 0;
    for await (const line of linesOf(bytes, lineLengthMax)) {
      const object = parseJson(line) as KubeObject;
      if (namespaceOf(object) !== namespace) continue;
      length += line.length;
      if (length > namespaceLengthMax)
        throw new PermanentError("the namespace is too large; restore the whole cluster on another machine");
      objects.push(object);
    }
    return context.engine.conversion?.convertObjects(backup, objects) ?? objects;
  });
}

/** A Namespace belongs to itself. Other cluster-scoped objects belong to no namespace, whatever their name is. */
const namespaceOf = ({ apiVersion, kind, metadata }: KubeObject): string | undefined =>
  apiVersion === "v1" && kind === "Namespace" ? metadata.name : metadata.namespace;
