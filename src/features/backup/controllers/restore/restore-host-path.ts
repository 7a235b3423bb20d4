/**
 * Restores a directory or file on a node (docs/internals/backups.md#what-is-saved). Both phases are idempotent.
 *
 * - Pending: choose the node.
 * - Restoring: have the node restore the files, move rules and workloads if the node changed, and restart the pods.
 */
import { undefinedIfNotFound, type ResourceReference, resourceReferences } from "#api/client/index.ts";
import {
  podSpecOf,
  podTemplateOf,
  volumeNodeAffinityFor,
  controllerOf,
  hostMountsOf,
  hostPathId,
  hostPathOfVolume,
  isNodeReady,
  keyOf,
  parseHostPathId,
  pathsOverlap,
  usesVolume,
} from "#api/index.ts";
import { podSecurityEnforceLabel, restoredByAnnotation } from "#api/kubun/index.ts";
import type { Deployment } from "#api/types/apps.v1.ts";
import type { PersistentVolume, PodSpec } from "#api/types/core.v1.ts";
import { createIfAbsent, deleteObject, PermanentError } from "#control/controllers/public.ts";
import { errorMessage, isWithin, shellQuoteIfNeeded } from "#lib/base/index.ts";
import type { CronJob } from "#api/types/batch.v1.ts";
import { hasChangedNamespace, newBackupRule } from "../../api/backup-sources.ts";
import { backupTimeOf, type HostPathRestoreJob, type HostPathRestoreOutcome } from "../../api/backups.ts";
import { backupRules } from "../../api/kinds/backup-rule.ts";
import type { Backup, BackedUpVolume } from "../../api/kinds/backup.ts";
import type { Restore, RestoreStatus } from "../../api/kinds/restore.ts";
import { backupJobRoutes } from "../../api/kubelet-routes.ts";
import { backupTimeoutOf, withDeadline, withSignals } from "../deadline.ts";
import type { BackupContext } from "../engine.ts";
import { BackupRepositories, runKubeletJob } from "../repositories.ts";
import { repinPodSpec } from "./repin.ts";
import { describeLostFiles, readVolume, type VolumeRead } from "./restore-copies.ts";

const { cronJobs, daemonSets, deployments, nodes, persistentVolumes, pods, statefulSets } = resourceReferences;
const workloadResources = [deployments, statefulSets, daemonSets, cronJobs] as readonly ResourceReference<Workload>[];

type Workload = Deployment | CronJob;

export class HostPathRestore {
  readonly #context: BackupContext;
  readonly #restore: Restore;
  readonly #backup: Backup;
  readonly #saved: BackedUpVolume;
  /** The destination. */
  readonly #path: string;
  /** True if the user requested this restore and specified the path. Only such a restore may replace files. */
  readonly #isNamed: boolean;

  /** Throws PermanentError if the source is not in the backup. */
  constructor(context: BackupContext, restore: Restore, backup: Backup) {
    const { source, path } = restore.spec.hostPath!;
    const saved = backup.status!.volumes?.find(({ name }) => name === source);
    if (saved === undefined) throw new PermanentError(`the backup does not contain ${source}`);
    this.#context = context;
    this.#restore = restore;
    this.#backup = backup;
    this.#saved = saved;
    this.#path = path;
    this.#isNamed = (restore.spec.policy ?? "Always") === "Always";
  }

  async plan(): Promise<RestoreStatus> {
    const { client, engine } = this.#context;
    const name = this.#restore.spec.node ?? this.#saved.node;
    const node = await undefinedIfNotFound(client.get(nodes, { name }));
    if (isNodeReady(node)) return { phase: "Restoring", node: name };
    if (this.#isNamed) throw new PermanentError(`the node ${name} is not ready; choose another with --node`);
    if (node !== undefined) return { phase: "Pending", node: name, message: `waiting for the node ${name}` };
    if (!this.#saved.hostPath?.movable) {
      throw new PermanentError(
        `${this.#path} was backed up from the worker ${name}, which is gone. To restore it on another node, run ${this.#commandFor("NODE")}`,
      );
    }
    const rival = await this.#findRival(engine.nodeName);
    if (rival !== undefined) {
      throw new PermanentError(
        `the node ${name} is gone, and ${this.#path} on ${engine.nodeName} could also get the files of ${rival.name}. To restore this copy, run ${this.#commandFor("NODE")}`,
      );
    }
    // Restore all paths of a lost node to the same node, because a pod may mount several of them.
    return { phase: "Restoring", node: engine.nodeName };
  }

  /** Returns another node's copy of an overlapping path that belongs on `destination` too. Either could be stale. */
  async #findRival(destination: string): Promise<BackedUpVolume | undefined> {
    const present = new Set((await this.#context.client.list(nodes, {})).items.map(({ metadata }) => metadata.name));
    return this.#backup.status!.volumes!.find(
      ({ node, hostPath }) =>
        node !== this.#saved.node &&
        hostPath !== undefined &&
        pathsOverlap(hostPath.path, this.#path) &&
        (node === destination || (hostPath.movable && !present.has(node))),
    );
  }

  async carryOut(): Promise<RestoreStatus> {
    const { client } = this.#context;
    const nodeName = this.#restore.status!.node!;
    if (!isNodeReady(await undefinedIfNotFound(client.get(nodes, { name: nodeName }))))
      return { phase: "Pending", node: nodeName, message: `the node ${nodeName} is not ready` };
    const { isKept, setAside, refusal, lost } = await this.#fill(nodeName);
    if (refusal !== undefined) throw new PermanentError(refusal);
    const isMove = nodeName !== this.#saved.node && this.#path === this.#saved.hostPath?.path;
    const named = this.#saved.claim
      ? await undefinedIfNotFound(client.get(persistentVolumes, { name: this.#saved.name }))
      : undefined;
    const volume = named && hasChangedNamespace(this.#saved, named) ? undefined : named;
    if (isMove) await this.#move(nodeName, volume);
    await this.#replacePods({ nodeName, isMove, volume });

    const where = hostPathId(nodeName, this.#path);
    const aside = setAside === true ? `; the previous files are in ${this.#path}${this.#asideSuffix()}` : "";
    // On the original node, an existing directory is newer than the backup. On another node, an existing directory
    // holds unrelated data.
    const warning = `${where} exists and was not overwritten. To replace it, run ${this.#commandFor(nodeName)}`;
    const lostFiles = this.#restore.spec.partial && !isKept ? describeLostFiles(this.#saved, lost) : [];
    const isRewind = this.#isNamed && !isKept && this.#path === this.#saved.hostPath?.path;
    return {
      phase: "Succeeded",
      node: nodeName,
      message: isKept ? `${where} exists and was left unchanged` : `the files are in ${where}${aside}`,
      warnings: isKept && isMove ? [warning] : lostFiles,
      ...(isRewind && { rewoundToTime: backupTimeOf(this.#backup) }),
    };
  }

  #asideSuffix(): string {
    return `.before-restore-${this.#restore.metadata.uid.slice(0, 8)}`;
  }

  #commandFor(nodeName: string): string {
    const { name, claim } = this.#saved;
    const subject = claim ? `${claim.split("/")[1]} -n ${claim.split("/")[0]}` : shellQuoteIfNeeded(name);
    return `"agent volume restore ${subject} --backup ${this.#backup.metadata.name} --node ${nodeName}"`;
  }

  async #fill(nodeName: string): Promise<HostPathRestoreOutcome> {
    const { name, claim, sizeBytes, hostPath } = this.#saved;
    const { target } = this.#backup.spec;
    const fill = {
      path: this.#path,
      isFile: hostPath?.singleFile === true,
      sizeBytes,
      restoreId: this.#restore.metadata.uid,
      ...(this.#isNamed && { asideSuffix: this.#asideSuffix() }),
      ...(this.#path !== hostPath?.path && { isElsewhere: true }),
      mountPoints: await this.#mountPoints(),
    };
    using repositories = await BackupRepositories.of(this.#context, this.#backup);
    // Try without a snapshot first: a node that already has the files needs no repository.
    const ask = async (job: HostPathRestoreJob, ...signals: AbortSignal[]): Promise<HostPathRestoreOutcome> => {
      using context = withDeadline(this.#context, backupTimeoutOf(target, `the node ${nodeName}`));
      const call = { nodeName, route: backupJobRoutes.restoreHostPath, input: job };
      return await runKubeletJob(withSignals(context, ...signals), call);
    };
    const present = await ask(fill);
    if (!present.needsSnapshot) return present;
    const read: VolumeRead<HostPathRestoreOutcome>["read"] = async (repositoryName, snapshotId, onDamage) =>
      ask(
        {
          ...fill,
          snapshot: { repository: await repositories.forNode(repositoryName, nodeName, "read"), snapshotId, onDamage },
        },
        repositories.monitorOf(repositoryName.location).lost,
      );
    const destination = ["--node", nodeName, ...(this.#path === hostPath?.path ? [] : ["--path", this.#path])];
    const command = ["volume", "restore", claim || name, "--backup", this.#backup.metadata.name, ...destination];
    return await readVolume(name, { restore: this.#restore, saved: this.#saved, command, read });
  }

  /** Returns the paths in the destination that pods mount or will mount, relative to it. */
  async #mountPoints(): Promise<readonly string[]> {
    const { client } = this.#context;
    const specs: (PodSpec | undefined)[] = (await client.list(pods, {})).items.map(({ spec }) => spec);
    for (const { workload } of await this.#workloads()) specs.push(podSpecOf(workload));
    const paths = new Set([
      ...[...(await this.#rulesOfPath()), ...specs.flatMap(hostMountsOf)].map(({ path }) => path),
      ...(await client.list(persistentVolumes, {})).items.flatMap((volume) => hostPathOfVolume(volume) ?? []),
    ]);
    const prefix = `${this.#path}/`;
    return [...paths].filter((path) => path.startsWith(prefix)).map((path) => path.slice(prefix.length));
  }

  /** Leaves out the namespaces that may not mount host paths, because Pod Security does not reject their templates. */
  async #workloads() {
    const { client, engine } = this.#context;
    const labelSelector = `${podSecurityEnforceLabel} in (baseline,restricted)`;
    const { items } = await engine.administrator.list(resourceReferences.namespaces, { labelSelector });
    const confined = new Set(items.map(({ metadata }) => metadata.name));
    const lists = await Array.fromAsync(workloadResources, async (resource) =>
      (await client.list(resource, {})).items.map((workload) => ({ resource, workload })),
    );
    return lists.flat().filter(({ workload }) => !confined.has(workload.metadata.namespace));
  }

  /** Returns the original node's BackupRules for the backed-up path and the paths below it. */
  async #rulesOfPath() {
    const { node, hostPath } = this.#saved;
    if (hostPath === undefined) return [];
    return (await this.#context.client.list(backupRules, {})).items.flatMap((rule) => {
      const parsed = parseHostPathId(rule.spec.source);
      return parsed?.nodeName === node && isWithin(parsed.path, hostPath.path) ? [{ rule, path: parsed.path }] : [];
    });
  }

  /**
   * Updates all references from the original node to the new node. The BackupRules are updated last, because a retry
   * needs the original rules.
   */
  async #move(to: string, volume: PersistentVolume | undefined): Promise<void> {
    const { client } = this.#context;
    const rules = await this.#rulesOfPath();
    if (volume?.spec?.nodeAffinity) {
      const metadata = { annotations: { [restoredByAnnotation]: this.#restore.metadata.uid } };
      const patch = { metadata, spec: { nodeAffinity: volumeNodeAffinityFor(to) } };
      await client.patch(persistentVolumes, { name: volume.metadata.name }, patch, { type: "merge" });
    }
    const projects = new Set(rules.map(({ rule }) => rule.spec.project));
    // Compose also pins services that share a claim with a service that has a bind mount.
    const isCompanion = ({ metadata }: Workload, spec: PodSpec) =>
      projects.has(metadata.namespace) && hostMountsOf(spec).length === 0;
    const errors: string[] = [];
    for (const { resource, workload } of await this.#workloads()) {
      const spec = repinPodSpec(podSpecOf(workload)!, { from: this.#saved.node, to });
      if (spec === undefined || !(this.#mountsPath(spec) || isCompanion(workload, spec))) continue;
      const moved = structuredClone(workload);
      podTemplateOf(moved)!.spec = spec;
      await client
        .update(resource, moved)
        .catch((error: unknown) => errors.push(`failed to move ${keyOf(workload)} to ${to}: ${errorMessage(error)}`));
    }
    if (errors.length > 0) throw new Error(errors[0]);
    for (const { rule, path } of rules) {
      await createIfAbsent(client, backupRules, newBackupRule({ ...rule.spec, source: hostPathId(to, path) }));
      await deleteObject(client, backupRules, rule);
    }
  }

  #mountsPath(spec: PodSpec | undefined): boolean {
    return hostMountsOf(spec).some(({ path }) => pathsOverlap(path, this.#path));
  }

  /** Force-deletes pods on nodes that are not ready, because their replacements would otherwise wait forever. */
  async #replacePods({
    nodeName,
    isMove,
    volume,
  }: {
    readonly nodeName: string;
    readonly isMove: boolean;
    readonly volume: PersistentVolume | undefined;
  }): Promise<void> {
    const { client } = this.#context;
    const from = this.#saved.node;
    const isInPlace = this.#path === this.#saved.hostPath?.path;
    for (const pod of (await client.list(pods, {})).items) {
      const usesPath = this.#mountsPath(pod.spec) || (isInPlace && volume !== undefined && usesVolume(pod, volume));
      if (!usesPath || pod.status?.phase === "Succeeded" || pod.status?.phase === "Failed") continue;
      const current = pod.spec.nodeName;
      const hasOldFiles = this.#isNamed && current === nodeName;
      const isStuck = !current && controllerOf(pod) && repinPodSpec(pod.spec, { from, to: nodeName }) !== undefined;
      if (!hasOldFiles && !(isMove && (current === from || isStuck))) continue;
      const isAlive = !current || isNodeReady(await undefinedIfNotFound(client.get(nodes, { name: current })));
      await deleteObject(client, pods, pod, isAlive ? {} : { gracePeriodSeconds: 0 });
    }
  }
}
