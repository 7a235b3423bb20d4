/**
 * One attempt at a backup (docs/internals/backups.md#repositories).
 *
 *     plan ──► the volumes of each node ──┬──► the store, its keys, and the list of all other parts
 *          ├─► the objects ───────────────┤
 *          └─► the images ────────────────┘
 *
 * The store is saved last, so any backup that a restore finds in a repository is complete. If the other parts are slow, the
 * store is also saved early, so that neither a tenant's hook nor a worker can delay it.
 */
import pLimit from "p-limit";
import { undefinedIfNotFound, resourceReferences } from "#api/client/index.ts";
import {
  clusterImages,
  formatTime,
  hostPathId,
  isReason,
  isReplicatedVolume,
  storageBytes,
  withoutTaggedDigests,
  serverLabel,
} from "#api/index.ts";
import { errorMessage, fairOrder, fairShare, raceTimeout, repeat, shellQuoteIfNeeded } from "#lib/base/index.ts";
import { type BackupSource, claimOfVolume } from "../../api/backup-sources.ts";
import {
  clusterRepository,
  earlyStateTag,
  incompleteStateTag,
  isRestoreFinished,
  lastVerifiedOf,
  peerNodesBackupTarget,
  repositoryHostOf,
  savedPathAnnotation,
  type VolumeBackupJob,
  type VolumeBackupResult,
  backupSequenceOf,
  snapshotSequenceOf,
  snapshotContents,
} from "../../api/backups.ts";
import { markEmptiedVolumes } from "../../api/emptied-volumes.ts";
import { passwordGenerationOf } from "../../api/generations.ts";
import { type BackupRule, backupRules } from "../../api/kinds/backup-rule.ts";
import {
  type Backup,
  backupLimitDefaults,
  backups,
  type BackupStatus,
  type PinnedRepository,
  type RepositoryName,
  type BackedUpVolume,
  type SkippedSource,
  type SnapshotCopy,
} from "../../api/kinds/backup.ts";
import { restores } from "../../api/kinds/restore.ts";
import { backupJobRoutes } from "../../api/kubelet-routes.ts";
import type { OpenRepository, Repository, ResticBackupSummary, ResticBackupOptions } from "../../restic/index.ts";
import { backupCopyCheckStatusOf } from "../copy-check/plan.ts";
import { NamespaceDeadlines, withSignals } from "../deadline.ts";
import type { BackupContext, SkippedImage } from "../engine.ts";
import {
  describeRepository,
  BackupRepositories,
  hasResticReason,
  runKubeletJob,
  RepositoryMismatchError,
} from "../repositories.ts";
import type { RepositoryHostMonitor } from "../repository-host-monitor.ts";
import { patchBackupStatus, requestVerification, uidTagOf } from "../status.ts";
import { UnreachableNodes } from "../unreachable-nodes.ts";
import { exportObjects } from "./export-objects.ts";
import { inspectPaths } from "./inspect-paths.ts";
import { measureLocations, measureSources } from "./measurements.ts";
import {
  copiedRepositories,
  describeSourceBackupFailure,
  describeImageBackupFailure,
  groupBackupSources,
  repositoryKeyOf,
  mayRecreateTarget,
  type NodeBackupPlan,
  planBackup,
  planImageBackup,
  fitSkippedInStatus,
  fitVolumesInStatus,
  snapshotsOf,
  type BackupSourceGroup,
  volumeToBackUp,
} from "./plan.ts";
import { RepositoryHealth, reviewDamagedRepositories, startOverRemedy } from "./repository-health.ts";
import { findMisfits, type Misfit } from "./room.ts";

const nodeConcurrency = 8;
/** How long to wait for the other parts before saving the store early. */
const earlyStateMs = 30_000;
const progressMs = 3_000;
/** These limits keep the status well below the store's object size limit, whatever nodes report. */
const errorsMax = 20;
const errorLengthMax = 1_000;

/** Returns the namespace of the first claim, pod or image that a source ID or an error names. */
const namespaceIn = (text: string): string | undefined => /(?:^| |\/ns\/)([a-z0-9-]+)\//.exec(text)?.[1];

const isHostPath = ({ type }: BackupSource): boolean => type === "HostPath";

export class BackupRun {
  readonly #context: BackupContext;
  readonly #backup: Backup;
  /** The other backups in the same location. */
  readonly #earlier: readonly Backup[];
  readonly #errors = new Set<string>();
  #volumes: BackedUpVolume[] = [];
  readonly #skipped: SkippedSource[] = [];
  /** Progress message for each part that is being saved. */
  readonly #progress = new Map<string, string>();
  /** The repositories that this or an earlier attempt may have written to, by `repositoryKeyOf`. */
  readonly #touched = new Map<string, PinnedRepository>();
  /** Results of `#prepare`, by `repositoryKeyOf`. */
  readonly #prepared = new Map<string, Promise<void>>();
  readonly #unreachableNodes: UnreachableNodes;
  readonly #recordingLoss = pLimit(1);
  /** The repositories in which restic has met damage during this attempt, by `repositoryKeyOf`. */
  readonly #suspects = new Map<string, RepositoryName>();
  /** The names of the repositories that have lost data, which this backup must upload again. */
  readonly #lacksData = new Set<string>();
  readonly #repairs: string[] = [];
  readonly #onRepair = (description: string) => void this.#repairs.push(description);
  #substitution: string | undefined;
  #sizeBytes = 0;
  #addedBytes = 0;

  constructor(context: BackupContext, backup: Backup, earlier: readonly Backup[]) {
    this.#context = context;
    this.#backup = backup;
    this.#earlier = earlier;
    for (const each of backup.status?.repositories ?? []) this.#touched.set(repositoryKeyOf(each), each);
    // Whatever interrupted an earlier attempt, such as a power failure, may also have restarted the nodes that the
    // attempt used.
    this.#unreachableNodes = new UnreachableNodes(
      [...this.#touched.values()].flatMap(({ location, name }) => [name, repositoryHostOf(location)?.nodeName ?? name]),
    );
  }

  /** Returns the final status. Rejects only if the signal aborts or an API request fails. */
  async run(sequence: number): Promise<BackupStatus> {
    const { world, client, signal } = this.#context;
    const { attempts = 0 } = this.#backup.status ?? {};
    const begun = {
      phase: "Running",
      attempts: attempts + 1,
      sequence,
      startTime: formatTime(world.clock.now()),
    } as const;
    await patchBackupStatus(client, this.#backup, begun);
    const stopProgress = this.#showProgress();
    try {
      return await this.#saveAll(begun);
    } catch (error) {
      signal.throwIfAborted();
      return { ...begun, ...this.#outcome([errorMessage(error)]), phase: "Failed" };
    } finally {
      await stopProgress();
    }
  }

  async #saveAll(running: BackupStatus): Promise<BackupStatus> {
    const { world, client, engine, signal } = this.#context;
    const { target } = this.#backup.spec;
    // A rotation that starts after this check waits for the backup, whose status is already Running.
    if (await engine.isPasswordExposed())
      throw new Error('"agent rotate-credentials" is replacing the backup password');
    using repositories = await BackupRepositories.open(this.#context, target);
    const { generation: passwordGeneration } = repositories;
    if (passwordGeneration !== passwordGenerationOf(this.#backup))
      await patchBackupStatus(client, this.#backup, { passwordGeneration });
    const begun = { ...running, ...(passwordGeneration && { passwordGeneration }) };
    const { plan, images, rules } = await this.#plan();
    if (plan.cluster.length === 0) {
      throw new Error('no other node is ready to store the backup; specify a target with "--to"');
    }
    const planned = [...plan.cluster, ...plan.nodes.flatMap((node) => node.repositories)];
    for (const name of planned) this.#touched.getOrInsert(repositoryKeyOf(name), name);
    await this.#writeRepositories();
    for (const error of [...plan.errors, ...images.errors]) this.#errors.add(error);

    // Detect a wrong password or a missing disk before creating repositories for the nodes. One working repository is
    // enough, so an unreachable repository host delays only its own copies.
    const { cluster } = plan;
    await Promise.any(cluster.map((name) => this.#prepare(repositories, name))).catch(({ errors }: AggregateError) => {
      throw errors[0];
    });
    const turns = pLimit(nodeConcurrency);
    const saveStream = (name: string, read: () => AsyncIterable<Uint8Array>) =>
      this.#saveHere(repositories, cluster, name, (repository, options) => repository.saveStream(name, read, options));
    const readObjects = () =>
      exportObjects(engine.administrator, { signal, onError: (text) => this.#errors.add(text) });
    const onSkipped = ({ reference, reason }: SkippedImage): void => {
      const image = withoutTaggedDigests(images.saved).find(({ spec }) => spec.reference === reference);
      if (image !== undefined) this.#errors.add(describeImageBackupFailure(image, `${reason}. Load it again`));
    };
    const references = images.saved.map(({ spec }) => spec.reference);
    const readImages = () => engine.images!.archive(references, signal, onSkipped);
    const parts = { ...begun, objects: [] as readonly SnapshotCopy[], images: [] as readonly SnapshotCopy[] };
    const saveObjects = async () => {
      parts.objects = await saveStream(snapshotContents.objects, readObjects);
    };
    const saveImages = async () => {
      parts.images = await saveStream(snapshotContents.images, readImages);
    };
    const misfits = this.#findMisfits(plan.nodes, rules);
    const saveNode = async (node: NodeBackupPlan): Promise<void> => {
      const own = node.sources.some(isHostPath) ? await misfits : [];
      await turns(() => this.#saveNode(repositories, node, own));
    };
    const saving = Promise.all([
      saveObjects(),
      this.#listSkipped(plan.skipped),
      references.length === 0 ? undefined : saveImages(),
      ...plan.nodes.map(saveNode),
    ]);
    if ((await raceTimeout(world.clock, earlyStateMs, { result: saving, late: undefined })) === undefined) {
      const status = { ...parts, ...this.#outcome(["the store was saved before the other parts were complete"]) };
      // Ignore the error. If the failure persists, the final save of the store below reports it.
      await this.#saveState(repositories, cluster, status, [earlyStateTag]).catch((error: unknown) => {
        world.log.warn("failed to save the store early", { error });
      });
    }
    await saving;
    signal.throwIfAborted();
    await this.#markSavedPaths();
    await this.#markEmptiedVolumes();

    const state = await this.#saveState(repositories, cluster, { ...parts, ...this.#outcome() }, []);
    signal.throwIfAborted();
    await this.#followUpDamage(repositories);
    return { ...parts, state, ...this.#outcome(), ...(state.length === 0 && { phase: "Failed" }) };
  }

  /** Checks the repositories in which this backup has met damage, and those that it may have healed. */
  async #followUpDamage(repositories: BackupRepositories): Promise<void> {
    const context = this.#context;
    for (const name of this.#suspects.values())
      await new RepositoryHealth(context, repositories, name).investigate({ onRepair: this.#onRepair });
    await reviewDamagedRepositories(context, repositories.target.location, (health) => health.refresh());

    // Only another verification can supersede a failed one.
    const hasFailed = lastVerifiedOf(this.#earlier)?.status?.verification?.error !== undefined;
    if (hasFailed && this.#errors.size === 0) await requestVerification(context, this.#backup.metadata.name);
  }

  /** Rejects if the repository has damage that cannot be repaired, because restic would reuse the damaged data. */
  async #repairIfDamaged(repositories: BackupRepositories, name: RepositoryName): Promise<void> {
    const health = new RepositoryHealth(this.#context, repositories, name);
    const recorded = await health.recorded();
    if (recorded === undefined) return;
    this.#lacksData.add(name.name);
    if (recorded.spec.error === undefined) return;

    // A restore may still need the intact blobs of a damaged pack.
    const mayDropPacks = (await this.#context.client.list(restores, {})).items.every(isRestoreFinished);
    const label = describeRepository(name);
    this.#progress.set(label, "repairing");
    const { error } = await health
      .check({ mayDropPacks, onRepair: this.#onRepair })
      .finally(() => this.#progress.delete(label));
    if (error !== undefined) throw new Error(error);
  }

  #suspect(name: RepositoryName): void {
    this.#suspects.set(repositoryKeyOf(name), name);
  }

  /**
   * Records which host paths contained files, so that a kubelet whose disk was replaced can detect that the files are
   * missing.
   */
  async #markSavedPaths(): Promise<void> {
    const { client } = this.#context;
    for (const { metadata, spec } of (await client.list(backupRules, {})).items) {
      const saved = this.#volumes.find(({ name, claim }) => (claim || name) === spec.source);
      const path = saved?.hostPath && saved.sizeBytes > 0 && hostPathId(saved.node, saved.hostPath.path);
      if (!path || metadata.annotations?.[savedPathAnnotation] === path) continue;
      const patch = { metadata: { annotations: { [savedPathAnnotation]: path } } };
      await undefinedIfNotFound(client.patch(backupRules, { name: metadata.name }, patch, { type: "merge" }));
    }
  }

  async #markEmptiedVolumes(): Promise<void> {
    if (this.#volumes.every(({ sizeBytes }) => sizeBytes > 0)) return;
    const { world, client } = this.#context;
    const [all, rules] = await Promise.all([client.list(backups, {}), client.list(backupRules, {})]);
    this.#volumes = markEmptiedVolumes(this.#volumes, {
      earlier: all.items,
      rules: rules.items,
      nowMs: world.clock.now(),
    });
  }

  async #saveState(
    repositories: BackupRepositories,
    names: readonly RepositoryName[],
    status: BackupStatus,
    moreTags: readonly string[],
  ): Promise<readonly SnapshotCopy[]> {
    const passwords = await this.#nodePasswords(repositories);
    using staged = await this.#context.engine.stageState({ ...this.#backup, status }, passwords);
    const copies = await this.#saveHere(repositories, names, snapshotContents.state, async (repository, options) => {
      // Each repository has its own counter, because a repository outlives Backup objects and even clusters.
      const sequence = Math.max(0, ...(await repository.snapshots()).map(snapshotSequenceOf)) + 1;
      const tags = [...options.tags, ...moreTags, `sequence=${sequence}`];
      if (status.phase !== "Completed") tags.push(incompleteStateTag);
      return repository.saveDirectory(staged.path, { ...options, tags });
    });
    if (copies.length > 0 && !(await this.#isTargetOnServers())) await staged.recordKeysCopied?.();
    return copies;
  }

  async #isTargetOnServers(): Promise<boolean> {
    const { location } = this.#backup.spec.target;
    const host = repositoryHostOf(location)?.nodeName;
    if (host === undefined) return location === peerNodesBackupTarget;
    const { items } = await this.#context.client.list(resourceReferences.nodes, { labelSelector: serverLabel });
    return items.some(({ metadata }) => metadata.name === host);
  }

  /** Returns the passwords of all nodes that have a repository in this location, by node name. */
  async #nodePasswords(repositories: BackupRepositories): Promise<ReadonlyMap<string, string>> {
    const all = [...this.#touched.values(), ...this.#earlier.flatMap(copiedRepositories)];
    const passwords = new Map<string, string>();
    for (const name of new Set(all.map((each) => each.name))) {
      if (name !== clusterRepository) passwords.set(name, await repositories.passwordOf(name));
    }
    return passwords;
  }

  #writeRepositories(): Promise<void> {
    return patchBackupStatus(this.#context.client, this.#backup, { repositories: [...this.#touched.values()] });
  }

  #outcome(first: readonly string[] = []): BackupStatus {
    const { volumes, errors: omissions } = fitVolumesInStatus(this.#volumes);
    const all = [...new Set([...first, ...this.#errors, ...omissions])].map((error) => error.slice(0, errorLengthMax));
    return {
      phase:
        all.length === 0 && this.#skipped.every(({ reason }) => reason !== "Undecided")
          ? "Completed"
          : "PartiallyFailed",
      errors:
        all.length <= errorsMax
          ? all
          : [...fairShare(all, errorsMax, namespaceIn), `There are ${all.length - errorsMax} more errors.`],
      repositories: [...this.#touched.values()],
      ...(this.#substitution && { keyMismatchError: this.#substitution }),
      ...(this.#repairs.length > 0 && { repairs: this.#repairs.slice(0, errorsMax) }),
      volumes: volumes.toSorted((a, b) => a.claim.localeCompare(b.claim) || a.name.localeCompare(b.name)),
      skipped: fitSkippedInStatus(this.#skipped, namespaceIn),
      sizeBytes: Math.min(this.#sizeBytes, Number.MAX_SAFE_INTEGER),
      addedBytes: Math.min(this.#addedBytes, Number.MAX_SAFE_INTEGER),
      completionTime: formatTime(this.#context.world.clock.now()),
    };
  }

  async #plan() {
    const { client, engine } = this.#context;
    const { awaited } = this.#unreachableNodes;
    const shared = { isShared: true };
    const [{ items: nodes }, volumes, claims, pods, rules, restoring, images] = await Promise.all([
      client.list(resourceReferences.nodes, shared),
      client.list(resourceReferences.persistentVolumes, shared),
      client.list(resourceReferences.persistentVolumeClaims, shared),
      client.list(resourceReferences.pods, shared),
      client.list(backupRules, {}),
      client.list(restores, {}),
      client.list(clusterImages, {}),
    ]);
    const input = {
      nodes,
      volumes: volumes.items,
      claims: claims.items,
      pods: pods.items,
      rules: rules.items,
      restores: restoring.items,
      earlier: this.#earlier,
    };
    return {
      rules: rules.items,
      plan: planBackup({ ...input, target: this.#backup.spec.target, leader: engine.nodeName, awaited }),
      images: planImageBackup(images.items, { nodes, architecture: engine.images?.architecture }),
    };
  }

  /**
   * Prepares the repository and pins its key digest, at most once per attempt. A failure is also recorded in the
   * backup's errors.
   */
  #prepare(repositories: BackupRepositories, name: RepositoryName): Promise<void> {
    return this.#prepared.getOrInsertComputed(repositoryKeyOf(name), async () => {
      try {
        const keyDigest = await this.#retry(name, () =>
          repositories.prepare(name, () => this.#onMissing(name, repositories.generation)),
        );
        this.#touched.set(repositoryKeyOf(name), { ...name, keyDigest });
        await this.#writeRepositories();
        await this.#repairIfDamaged(repositories, name);
      } catch (cause) {
        const error = hasResticReason(cause, "Damaged")
          ? new Error(`${errorMessage(cause)}. ${startOverRemedy(repositories, name)}`, { cause })
          : cause;
        if (error instanceof RepositoryMismatchError) this.#substitution ??= error.message;
        this.#errors.add(errorMessage(error));
        throw error;
      }
    });
  }

  /** Retries `work` while the repository host is unreachable. */
  #retry<T>({ location }: RepositoryName, work: () => Promise<T>): Promise<T> {
    return this.#unreachableNodes.retry(this.#context, repositoryHostOf(location)?.nodeName, work);
  }

  /** Returns the repositories that the node can write to, and records an error for each of the other repositories. */
  async #grantToNode(
    repositories: BackupRepositories,
    { nodeName, repositories: planned }: NodeBackupPlan,
  ): Promise<readonly GrantedRepository[]> {
    const grant = async (name: RepositoryName): Promise<readonly GrantedRepository[]> => {
      try {
        await this.#prepare(repositories, name);
        const repository = await this.#retry(name, () => repositories.forNode(name, nodeName, "append"));
        return [{ location: name.location, repository, monitor: repositories.monitorOf(name.location) }];
      } catch (error) {
        this.#errors.add(errorMessage(error));
        return [];
      }
    };
    return (await Promise.all(planned.map(grant))).flat();
  }

  /** An unmounted disk looks like an empty directory, so a missing repository must not be recreated silently. */
  async #onMissing(name: RepositoryName, generation: string): Promise<void> {
    const { target, recreate } = this.#backup.spec;
    const key = repositoryKeyOf(name);
    const stored = this.#earlier.filter((backup) => snapshotsOf(backup).some((copy) => repositoryKeyOf(copy) === key));
    const affected = stored.filter((backup) => passwordGenerationOf(backup) === generation);
    const newestSequence = Math.max(...this.#earlier.map(backupSequenceOf));
    // Node repositories are prepared after the cluster repository, which proves that the disk is mounted.
    const mustExist =
      stored.length > 0 && name.name === clusterRepository && !recreate && !mayRecreateTarget(target.location);
    // After a new password, the previous password's repository is that proof.
    if (mustExist && (affected.length > 0 || !(await BackupRepositories.exists(this.#context, stored.at(-1)!, name)))) {
      throw new Error(
        `${describeRepository(name)} is gone; make it available again, or start over with "agent backup create --to ${shellQuoteIfNeeded(target.location)} --recreate"`,
      );
    }
    for (const { metadata } of affected) {
      // Several repositories may be missing, so each write must build on the previous one.
      await this.#recordingLoss(async () => {
        const backup = await undefinedIfNotFound(this.#context.client.get(backups, { name: metadata.name }));
        if (backup === undefined) return;
        const findings = backupCopyCheckStatusOf(backup, new Map([[key, { snapshotIds: [] }]]), newestSequence);
        // The old key must not count again if this backup is deleted, or is interrupted before it pins the new key.
        const others = backup.status!.repositories?.filter((each) => repositoryKeyOf(each) !== key) ?? [];
        const repositories = [...others, { location: name.location, name: name.name, recreated: true }];
        await patchBackupStatus(this.#context.client, backup, { ...findings, repositories });
      });
    }
  }

  async #saveHere(
    repositories: BackupRepositories,
    names: readonly RepositoryName[],
    part: string,
    save: (repository: OpenRepository, options: ResticBackupOptions) => Promise<ResticBackupSummary>,
  ): Promise<readonly SnapshotCopy[]> {
    const saveTo = async (name: RepositoryName) => {
      const tags = [...this.#tags(), `part=${part}`, `location=${name.location}`];
      await this.#prepare(repositories, name);
      const repository = await this.#retry(name, () => repositories.onLeader(name, "append"));
      try {
        return await save(repository, { host: "kubun", tags, readsAll: this.#lacksData.has(name.name) });
      } catch (error) {
        if (hasResticReason(error, "Damaged")) this.#suspect(name);
        throw error;
      }
    };
    this.#progress.set(part, `saving to ${names.map(({ location }) => location).join(" and ")}`);
    // Write the copies concurrently, so that a stalled repository host does not block the others.
    const results = await Promise.allSettled(names.map(saveTo));
    this.#progress.delete(part);
    const copies: SnapshotCopy[] = [];
    for (const [index, result] of results.entries()) {
      if (result.status === "rejected") this.#errors.add(errorMessage(result.reason));
      else {
        this.#count(result.value, copies);
        copies.push({ location: names[index]!.location, snapshotId: result.value.snapshotId });
      }
    }
    return copies;
  }

  /**
   * Never rejects. A host path that no BackupRule covers may turn out to be a socket, which the user need not include
   * or exclude.
   */
  async #listSkipped(sources: readonly BackupSource[]): Promise<void> {
    const unknown = sources.filter(
      ({ type, decision, volume }) => type === "HostPath" && decision === "Undecided" && !volume,
    );
    const inspections = await Promise.all(
      Array.from(Map.groupBy(unknown, ({ nodeName }) => nodeName).values(), (ofNode) => this.#inspect(ofNode)),
    );
    for (const source of sources) {
      const isSpecial = inspections.some((each) => each.get(source)?.type === "Special");
      const reason = isSpecial ? "Special" : source.decision === "Excluded" ? "Excluded" : "Undecided";
      this.#skipped.push({ source: source.id, reason });
    }
  }

  #inspect(sources: readonly BackupSource[]) {
    return inspectPaths(this.#context, sources, {
      target: this.#backup.spec.target,
      unreachableNodes: this.#unreachableNodes,
    });
  }

  /** Never rejects. */
  async #findMisfits(nodes: readonly NodeBackupPlan[], rules: readonly BackupRule[]): Promise<readonly Misfit[]> {
    const withPaths = nodes.filter(({ sources }) => sources.some(isHostPath));
    const locations = withPaths.flatMap(({ repositories }) => repositories.map(({ location }) => location));
    const freeBytes = await measureLocations(this.#context, new Set(locations));
    const writers = nodes.filter(({ repositories }) => repositories.some(({ location }) => freeBytes.has(location)));
    const measured = await Promise.all(writers.map((node) => measureSources(this.#context, node)));
    const sizes = new Map(measured.flatMap((each) => [...each]));
    return [...findMisfits({ nodes, sizes, freeBytes, rules, earlier: this.#earlier })];
  }

  /** Returns the sources that the node can back up, and which of them are single files. */
  async #findSavable({ sources }: NodeBackupPlan) {
    const inspections = await this.#inspect(sources.filter(isHostPath));
    const isSavable = (source: BackupSource): boolean => {
      const inspection = inspections.get(source);
      if (inspection === undefined || inspection.type === "Directory" || inspection.type === "File") return true;
      const { type } = inspection;
      if (type === "Special" && !source.volume) this.#skipped.push({ source: source.id, reason: type });
      else if (type === "Missing" && source.mayBeMissing) this.#skipped.push({ source: source.id, reason: type });
      else {
        const reason = type === "Unusable" ? inspection.reason : `${source.path} is missing or is not a directory`;
        this.#errors.add(describeSourceBackupFailure(source, reason));
      }
      return false;
    };
    const files = new Set(sources.filter((source) => inspections.get(source)?.type === "File"));
    return { savable: sources.filter(isSavable), files };
  }

  /** Never rejects. */
  async #saveNode(repositories: BackupRepositories, plan: NodeBackupPlan, misfits: readonly Misfit[]): Promise<void> {
    const { nodeName, isServer } = plan;
    const { savable, files } = await this.#findSavable(plan);
    const misfitsOf = (source: BackupSource) => misfits.filter((each) => each.source === source);
    for (const { error } of savable.flatMap(misfitsOf)) this.#errors.add(error);
    // A path that fits on only some of the hosts is saved there on its own.
    const groups = groupBackupSources(
      savable.filter((source) => misfitsOf(source).length < plan.repositories.length),
      (source) => files.has(source) || misfitsOf(source).length > 0,
    );
    if (groups.length === 0) return;
    const granted = await this.#grantToNode(repositories, plan);
    const { target } = this.#backup.spec;
    const deadlines = new NamespaceDeadlines(this.#context, target, `the node ${nodeName}`);
    const budgetMs = (target.hookBudgetSeconds ?? backupLimitDefaults.hookBudgetSeconds) * 1000;
    const hookMsByNamespace = new Map<string, number>();
    const ownerOf = ({ sources }: BackupSourceGroup) => namespaceIn(sources[0]!.id) ?? "";
    const queue = [...fairOrder(groups, ownerOf)];
    for (const group of queue) {
      using context = deadlines.start(ownerOf(group));
      const namespace = group.pods[0]?.metadata.namespace ?? "";
      const usedMs = hookMsByNamespace.get(namespace) ?? 0;
      const hookBudgetMs = Math.max(0, budgetMs - usedMs);
      const startMs = context.world.clock.monotonicMs();
      const titles = group.sources.map(({ id }) => id).join(" and ");
      const full = misfitsOf(group.sources[0]!).map(({ location }) => location);
      const onNode = {
        nodeName,
        isServer,
        group,
        files,
        granted: granted.filter(({ location }) => !full.includes(location)),
      };
      try {
        const outcome = await this.#saveGroup(context, onNode, { titles, hookBudgetMs, onStart: context.markStarted });
        hookMsByNamespace.set(namespace, usedMs + (outcome.hookMs ?? 0));
      } catch (error) {
        // A failed job does not report how long its hooks took, so charge its whole duration to the budget.
        hookMsByNamespace.set(namespace, usedMs + context.world.clock.monotonicMs() - startMs);
        const culprit = await this.#findUncopiablePath(onNode, error);
        if (culprit !== undefined) {
          this.#errors.add(describeSourceBackupFailure(culprit, errorMessage(error)));
          queue.push(...groupBackupSources(group.sources.filter((source) => source !== culprit)));
        } else if (!(await this.#isDeleted(group))) this.#errors.add(`${titles} was not saved: ${errorMessage(error)}`);
      }
      this.#progress.delete(titles);
    }
  }

  /** Returns the group's largest host path, if the node had no room for the group's temporary copy. */
  async #findUncopiablePath({ nodeName, group }: GroupOnNode, error: unknown): Promise<BackupSource | undefined> {
    const sources = group.sources.filter(isHostPath);
    if (!errorMessage(error).includes("too little free space")) return undefined;
    if (sources.length < 2) return sources[0];
    const sizes = await measureSources(this.#context, { nodeName, sources });
    return sources.toSorted((a, b) => (sizes.get(b) ?? 0) - (sizes.get(a) ?? 0))[0];
  }

  /**
   * Returns true if the user deleted the volumes during the backup, which is not an error. Returns false if the API
   * fails.
   */
  async #isDeleted({ sources }: BackupSourceGroup): Promise<boolean> {
    const { client } = this.#context;
    const volumes = sources.flatMap(({ volume }) => volume ?? []);
    if (volumes.length < sources.length) return false;
    const reads = volumes.map(({ metadata }) =>
      client.get(resourceReferences.persistentVolumes, { name: metadata.name }),
    );
    return (await Promise.allSettled(reads)).every(
      (read) => read.status === "rejected" && isReason(read.reason, "NotFound"),
    );
  }

  /**
   * Saves the group to the hosts that are not lost, and starts over if one is removed. A host that only goes silent does
   * not interrupt the job, because its copy may already be complete.
   */
  async #saveGroup(context: BackupContext, planned: GroupOnNode, options: JobOptions): Promise<VolumeBackupResult> {
    const granted = planned.granted.filter(({ monitor: { lost } }) => {
      if (lost.aborted) this.#errors.add(errorMessage(lost.reason));
      return !lost.aborted;
    });
    if (granted.length === 0) throw new Error(`the node ${planned.nodeName} has no repository`);
    const onNode = { ...planned, granted };
    const removed = AbortSignal.any(granted.map(({ monitor }) => monitor.removed));
    try {
      const outcome = await this.#askNode(withSignals(context, removed), onNode, options);
      this.#record(outcome, onNode);
      return outcome;
    } catch (error) {
      if (!removed.aborted) throw error;
      return this.#saveGroup(context, onNode, options);
    }
  }

  #askNode(
    context: BackupContext,
    { nodeName, group, files, granted }: GroupOnNode,
    { titles, hookBudgetMs, onStart }: JobOptions,
  ): Promise<VolumeBackupResult> {
    const job: VolumeBackupJob = {
      volumes: group.sources.map((source) => {
        const volume = volumeToBackUp(source, files.has(source));
        return { ...volume, tags: [...this.#tags(), ...volume.tags] };
      }),
      podUids: group.pods.flatMap(({ metadata, status }) => (status?.phase === "Running" ? [metadata.uid] : [])),
      hookBudgetMs,
      repositories: granted.map(({ repository }) => repository),
      ...(this.#lacksData.has(nodeName) && { readsAll: true }),
    };
    const show = (text: string) => this.#progress.set(titles, text.slice(0, errorLengthMax));
    const onProgress = (text: string): void => {
      if (text !== "") onStart();
      show(text);
    };
    const save = () => runKubeletJob(context, { nodeName, route: backupJobRoutes.save, input: job }, onProgress);
    return this.#unreachableNodes.retry(context, nodeName, save, show);
  }

  #record(
    { snapshots, hookErrors }: VolumeBackupResult,
    { nodeName, isServer, group, files, granted }: GroupOnNode,
  ): void {
    for (const error of hookErrors.slice(0, errorsMax)) this.#errors.add(error);
    for (const [index, source] of group.sources.entries()) {
      const copies: SnapshotCopy[] = [];
      let sizeBytes = 0;
      for (const [position, { location }] of granted.entries()) {
        const saved = snapshots[index]![position]!;
        if ("error" in saved) {
          this.#errors.add(`${source.id} was not saved: on ${nodeName}, ${saved.error}`);
          if (saved.isDamaged) this.#suspect({ location, name: nodeName });
        } else {
          this.#count(saved, copies);
          copies.push({ location, snapshotId: saved.snapshotId });
          ({ sizeBytes } = saved);
        }
      }
      if (copies.length === 0) continue;
      const { name, type, path, volume, project } = source;
      // A compromised worker controls the contents of its snapshots, so by default they are not restored onto a server.
      const movable = isServer || project !== undefined || volume !== undefined;
      this.#volumes.push({
        name,
        claim: volume ? claimOfVolume(volume) : "",
        claimUid: volume?.spec.claimRef?.uid,
        ...(volume?.status?.phase === "Released" && { released: true }),
        ...(volume && isReplicatedVolume(volume) && { replicated: true }),
        ...(path !== undefined && { hostPath: { path, singleFile: files.has(source), movable } }),
        ...(type === "Mounted" && { external: true }),
        node: nodeName,
        group: group.sources[0]!.name,
        capacityBytes: storageBytes(volume?.spec.capacity),
        sizeBytes,
        copies,
      });
    }
  }

  /** Only the first copy counts toward the size. */
  #count({ sizeBytes, addedBytes }: ResticBackupSummary, before: readonly SnapshotCopy[]): void {
    if (before.length > 0) return;
    this.#sizeBytes += sizeBytes;
    this.#addedBytes += addedBytes;
  }

  #tags(): readonly string[] {
    return [
      `backup=${this.#backup.metadata.name}`,
      uidTagOf(this.#backup),
      `cluster=${this.#context.engine.clusterId}`,
    ];
  }

  /** Starts writing progress to the status. Returns a function that stops and waits for the last write. */
  #showProgress(): () => Promise<void> {
    const { world, client } = this.#context;
    let shown = "";
    let writing = Promise.resolve();
    const cancel = repeat(world.clock, progressMs, () => {
      const message = Array.from(this.#progress, ([part, text]) => `${part}: ${text}`).join("; ");
      if (message === shown) return undefined;
      shown = message;
      writing = patchBackupStatus(client, this.#backup, { message }).catch((error: unknown) => {
        world.log.debug("failed to write backup progress", { error });
      });
      return writing;
    });
    return () => {
      cancel();
      return writing;
    };
  }
}

interface GroupOnNode {
  readonly nodeName: string;
  readonly isServer: boolean;
  readonly group: BackupSourceGroup;
  /** The sources that are single files. */
  readonly files: ReadonlySet<BackupSource>;
  readonly granted: readonly GrantedRepository[];
}

interface JobOptions {
  readonly titles: string;
  readonly hookBudgetMs: number;
  /** Called once the job no longer waits for an earlier job on its node. */
  readonly onStart: () => void;
}

interface GrantedRepository {
  readonly location: string;
  readonly repository: Repository;
  readonly monitor: RepositoryHostMonitor;
}
