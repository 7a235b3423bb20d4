/** Restores the objects in one namespace. Existing objects are never changed, so it is idempotent. */
import {
  apiVersionOf,
  type DiscoveredResource,
  discoverResources,
  imageReferencesOf,
  resourceReferences,
  undefinedIfNotFound,
} from "#api/client/index.ts";
import {
  type Draft,
  imageNamespaceOf,
  isDigestReference,
  isNodeReady,
  isReason,
  isWriteRejected,
  type KubeObject,
  podTemplateOf,
} from "#api/index.ts";
import { restoredByAnnotation } from "#api/kubun/index.ts";
import type { PersistentVolumeClaim } from "#api/types/core.v1.ts";
import { createIfAbsent, PermanentError } from "#control/controllers/public.ts";
import { errorMessage, linesOf, parseJson, sleep } from "#lib/base/index.ts";
import { notRestoredWarning, snapshotContents } from "../../api/backups.ts";
import { backupRules } from "../../api/kinds/backup-rule.ts";
import type { Backup } from "../../api/kinds/backup.ts";
import { type Restore, restores } from "../../api/kinds/restore.ts";
import type { BackupContext } from "../engine.ts";
import { BackupRepositories } from "../repositories.ts";
import { describeRestoredAccess } from "./access.ts";
import { planNamespaceCopy } from "./copy/plan.ts";
import { type PlannedObject, planNamespaceRestore } from "./namespace-plan.ts";
import { readFromAnyCopy } from "./restore-copies.ts";
import { restoreImages } from "./restore-images.ts";

/** The API server accepts no larger object. */
const lineLengthMax = 8 * 2 ** 20;
const namespaceLengthMax = 256 * 2 ** 20;
const quotaWait = { pauseMs: 100, attemptsMax: 300 };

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
  const { client, engine, signal } = context;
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
  const { resources } = await discoverResources(administrator, signal);
  const resourceOf = ({ apiVersion, kind }: KubeObject): DiscoveredResource => {
    const found = resources.find((each) => each.kind === kind && apiVersionOf(each) === apiVersion);
    if (found === undefined) throw new Error(`the cluster does not serve ${apiVersion}`);
    return found;
  };

  const failures: string[] = [];
  const warnings = [...omissions];
  /** New UID by the object's UID in the backup. */
  const uids = new Map<string, string>();
  const created: PlannedObject[] = [];
  const claims: PlannedObject[] = [];
  const firstWorkload = planned.find(({ wanted }) => podTemplateOf(wanted));
  for (const each of planned) {
    signal.throwIfAborted();
    const { saved, wanted, volume, warning } = each;
    if (each === firstWorkload) await waitForQuotas(context, name);
    try {
      const resource = resourceOf(wanted);
      const read = () =>
        administrator.get(resource, { name: wanted.metadata.name!, namespace: wanted.metadata.namespace });
      // Read first, because a quota or a webhook may deny the creation of an object that already exists.
      const existing = await undefinedIfNotFound(read());
      const isCreated =
        existing === undefined && (await createIfAbsent(administrator, resource, markedBy(restore, wanted)));
      const object = existing ?? (await read());
      const isNew = isCreated || object.metadata.annotations?.[restoredByAnnotation] === restore.metadata.uid;
      uids.set(saved.metadata.uid!, object.metadata.uid!);
      if (isNew) created.push(each);
      if (isNew && warning) warnings.push(warning);
      if (volume && volumeNameOf(object) === volumeNameOf(wanted)) claims.push(each);
      else if (volume)
        warnings.push(
          `the claim ${wanted.metadata.name} exists and keeps its files; use "agent volume restore" to replace them`,
        );
    } catch (error) {
      if (wanted.kind === "Namespace" || isReason(error, "ServiceUnavailable", "Timeout")) throw error;
      failures.unshift(notRestoredWarning(`${wanted.kind} ${wanted.metadata.name}`, errorMessage(error)));
    }
  }

  // Add owner references last, because the garbage collector deletes objects whose owner does not exist yet.
  for (const { saved, wanted } of created) {
    const ownerReferences = saved.metadata.ownerReferences?.flatMap((owner) =>
      uids.has(owner.uid) ? [{ ...owner, uid: uids.get(owner.uid)! }] : [],
    );
    if (!ownerReferences?.length) continue;
    const objectName = { name: wanted.metadata.name!, namespace: name };
    await undefinedIfNotFound(
      administrator.patch(resourceOf(wanted), objectName, { metadata: { ownerReferences } }, { type: "merge" }),
    ).catch((error: unknown) => {
      if (!isWriteRejected(error)) throw error;
      failures.unshift(
        notRestoredWarning(`${wanted.kind} ${objectName.name}`, `it lacks its owners: ${error.message}`),
      );
    });
  }
  await restoreClaims(context, restore, claims, uids);
  const images = objects.flatMap(imageReferencesOf).filter((each) => isDigestReference(each) || imageNamespaceOf(each));
  if (images.length > 0 && backup.status!.images?.length) {
    const digests = [...new Set(images.flatMap((each) => each.split("@")[1] ?? []))];
    failures.unshift(...(await restoreImages(context, backup, { source, target: name, digests })).warnings);
  }
  return {
    message: `${created.length} objects were created, and ${uids.size - created.length} already existed`,
    // The most important come first, because the list may be truncated.
    warnings: [...failures, ...created.flatMap(({ wanted }) => describeRestoredAccess(wanted) ?? []), ...warnings],
  };
}

/** Admission ignores a quota until its controller has written its status. */
async function waitForQuotas({ engine, world, signal }: BackupContext, namespace: string): Promise<void> {
  for (let attempt = 0; ; attempt++) {
    const { items } = await engine.administrator.list(resourceReferences.resourceQuotas, { namespace });
    const pending = items.find(({ spec, status }) => Object.keys(spec?.hard ?? {}).length > 0 && !status?.hard);
    if (pending === undefined) return;
    if (attempt === quotaWait.attemptsMax) throw new Error(`the quota ${pending.metadata.name} is not enforced yet`);
    await sleep(world.clock, quotaWait.pauseMs);
    signal.throwIfAborted();
  }
}

/** Lets a retry tell the objects of an earlier attempt from those that existed before the restore. */
function markedBy(restore: Restore, object: KubeObject): KubeObject {
  const annotations = { ...object.metadata.annotations, [restoredByAnnotation]: restore.metadata.uid };
  return { ...object, metadata: { ...object.metadata, annotations } };
}

const volumeNameOf = (claim: KubeObject): string => (claim as Draft<PersistentVolumeClaim>).spec!.volumeName ?? "";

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
