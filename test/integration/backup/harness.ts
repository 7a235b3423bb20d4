/**
 * The real controllers of backups, restores and failovers with the real API server, in one process. restic, the
 * kubelets and the clock are fakes, into which tests inject faults.
 */
import { type Client, undefinedIfNotFound, resourceReferences } from "#api/client/index.ts";
import {
  volumeNodeAffinityFor,
  formatTime,
  type KubeObject,
  localVolumeAnnotations,
  localDirectoryOf,
  localVolumeNodeOf,
  localVolumeDriver,
  type PathInspection,
} from "#api/index.ts";
import type { Problem } from "#api/problems/index.ts";
import { controllerSet } from "#cmd/agent/controllers.ts";
import { type ClusterState, problemCatalog, problemSources } from "#cmd/agent/problems.ts";
import {
  type Backup,
  backups,
  backupSchedules,
  backupSecretNamespace,
  damagedRepositories,
  isBackupFinished,
  isRestoreFinished,
  isVerificationPending,
  type HostPathRestoreJob,
  type HostPathRestoreOutcome,
  type PathQuery,
  type RepositoryGrant,
  type RepositoryQuery,
  type Restore,
  type VolumeRestoreJob,
  restores,
  type VolumeBackupJob,
  nodeBackupTarget,
  type VolumeToBackUp,
} from "#features/backup/api/index.ts";
import type { BackupEngine } from "#features/backup/controllers/index.ts";
import { restoreSnapshot } from "#features/backup/node/restore-snapshot.ts";
import { backupJobFailureOf as failureOf } from "#features/backup/node/volume-backups.ts";
import type { Repository } from "#features/backup/restic/index.ts";
import { type Clock, raceTimeout, streamFromChunks, untilAborted } from "#lib/base/index.ts";
import { createSystemWorld, systemClock } from "#lib/base/io.ts";
import { eventually } from "../../support/eventually.ts";
import { addNode, newNode, startCluster, type TestCluster } from "../controllers/cluster.ts";
import { FakeRestic } from "./fake-restic.ts";

const { nodes, persistentVolumeClaims: claims, persistentVolumes: volumes, secrets } = resourceReferences;
const ofStatus = { type: "merge", subresource: "status" } as const;
const controllerNames = [
  ...controllerSet.alwaysOn,
  "service-account-controller",
  "backup-controller",
  "backup-copy-check-controller",
  "backup-schedule-controller",
  "restore-controller",
  "volume-failover-controller",
];

/** The system clock, which a test can fast-forward and set. */
class SkippingClock implements Clock {
  /** The error of the wall clock. Timers ignore it. */
  errorMs = 0;
  #skippedMs = 0;
  readonly #timers = new Set<{ readonly dueMs: number; readonly fire: () => void }>();

  readonly now = () => systemClock.now() + this.#skippedMs + this.errorMs;
  readonly monotonicMs = () => systemClock.monotonicMs() + this.#skippedMs;
  readonly after: Clock["after"] = (delayMs, callback) => {
    const cancel = (): void => {
      this.#timers.delete(timer);
      cancelReal();
    };
    const fire = (): void => {
      cancel();
      callback();
    };
    const timer = { dueMs: this.monotonicMs() + delayMs, fire };
    const cancelReal = systemClock.after(delayMs, fire);
    this.#timers.add(timer);
    return cancel;
  };

  skip(ms: number): void {
    this.#skippedMs += ms;
    const due = [...this.#timers].filter(({ dueMs }) => dueMs <= this.monotonicMs());
    for (const timer of due) if (this.#timers.has(timer)) timer.fire();
  }
}

/** Returns true to make a request to a kubelet fail. `route` is the last segment of its path, such as `grant`. */
type Fault = (nodeName: string, route: string) => boolean;

export class BackupCluster implements AsyncDisposable {
  readonly clock = new SkippingClock();
  /** The content of each directory. The key is `NODE/FOLDER` for a local volume, and otherwise `NODE:/PATH` or `NODE:POD-UID/VOLUME`. */
  readonly files = new Map<string, string>();
  readonly restic = new FakeRestic({
    nowMs: this.clock.now,
    locate: (repository) => this.#locate(repository),
    beforeTransfer: async ({ label }, signal) => {
      signal.throwIfAborted();
      if (!this.hangs(label)) return;
      this.hung.push(label);
      await untilAborted(Promise.withResolvers().promise, signal);
    },
    files: this.files,
  });
  /** What a kubelet measures, by the keys of `files`. */
  readonly sizes = new Map<string, number>();
  /** The location of each backup that has counted as a copy of the encryption keys. */
  readonly keyCopies: string[] = [];
  /** The room on the repository hosts, by node. */
  readonly freeBytes = new Map<string, number>();
  /** The room on each node for the temporary copies of one job. */
  copyBytesMax = Infinity;
  refuses: Fault = () => false;
  /** The requests that `refuses` has failed, as `NODE ROUTE`. */
  readonly refused: string[] = [];
  /** Returns true to make restic wait until it is stopped. `label` is like `the repository m1 in node:m2`. */
  hangs: (label: string) => boolean = () => false;
  /** The labels for which `hangs` has returned true. */
  readonly hung: string[] = [];
  isPasswordExposed = (): boolean => false;
  verifyState = async (): Promise<readonly string[]> => [];
  /** Locations that restic cannot reach. */
  readonly unreachable = new Set<string>();
  /** Keyed by token. */
  readonly #grants = new Map<string, RepositoryGrant & { readonly nodeName: string }>();
  /** Backup UIDs, in the order that `listBackups` first saw them. */
  readonly #seen = new Set<string>();
  #cluster!: TestCluster;
  #backupCount = 0;

  /** The first node is the leader. */
  static async start(...nodeNames: string[]): Promise<BackupCluster> {
    const started = new BackupCluster();
    await started.#start(nodeNames);
    return started;
  }

  get client(): Client {
    return this.#cluster.client;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#cluster[Symbol.asyncDispose]();
  }

  /** Restarts the controllers, as happens after a leader change or a clock correction. */
  restartControllers(): Promise<void> {
    return this.#cluster.restartControllers();
  }

  /** Like `eventually`, but fast-forwards the cluster's clock. */
  until<T>(what: string, probe: () => Promise<T | undefined | false>, stepMs = 1_000): Promise<T> {
    const step = () => {
      this.clock.skip(stepMs);
      return probe();
    };
    return eventually(what, step, 30_000, 2);
  }

  async addNode(name: string): Promise<void> {
    const node = newNode(name);
    const addresses = [{ type: "InternalIP" as const, address: "192.0.2.1" }];
    await addNode(this.#cluster, { ...node, status: { ...node.status, addresses } });
  }

  async setReady(name: string, isReady: boolean): Promise<void> {
    const lastTransitionTime = formatTime(this.clock.now());
    const conditions = [{ type: "Ready", status: isReady ? "True" : "Unknown", lastTransitionTime }];
    await this.client.patch(nodes, { name }, { status: { conditions } }, ofStatus);
  }

  /** Creates a bound claim in the namespace `default`. `source` has the fields that make up the type of its volume. */
  async addClaim(name: string, source: object, metadata: Partial<KubeObject["metadata"]> = {}): Promise<void> {
    const size = { storage: "1Gi" };
    const common = { accessModes: ["ReadWriteOnce" as const], storageClassName: "" };
    const claim = await this.client.create(claims, {
      metadata: { namespace: "default", name, ...metadata },
      spec: { ...common, resources: { requests: size }, volumeName: name },
    });
    await this.client.create(volumes, {
      metadata: { name, annotations: { [localVolumeAnnotations.used]: formatTime(this.clock.now()) } },
      spec: { ...common, capacity: size, claimRef: { namespace: "default", name, uid: claim.metadata.uid }, ...source },
    });
    await this.client.patch(volumes, { name }, { status: { phase: "Bound" } }, ofStatus);
  }

  /** Creates a claim with a local volume, whose content is `NAME v1`. */
  async addVolume(name: string, nodeName: string, metadata: Partial<KubeObject["metadata"]> = {}): Promise<void> {
    this.files.set(`${nodeName}/${name}`, `${name} v1`);
    const source = {
      csi: { driver: localVolumeDriver, volumeHandle: name },
      nodeAffinity: volumeNodeAffinityFor(nodeName),
    };
    await this.addClaim(name, source, metadata);
  }

  /** Returns the node and content that a pod using this local volume would get. */
  async readVolume(name: string): Promise<readonly [string, string | undefined]> {
    const volume = await this.client.get(volumes, { name });
    return [localVolumeNodeOf(volume), this.files.get(`${localVolumeNodeOf(volume)}/${localDirectoryOf(volume)}`)];
  }

  /** Returns the new Backup's name: `b1`, `b2` and so on. */
  async beginBackup(location = "nodes", more: Partial<Backup["spec"]> = {}): Promise<string> {
    this.#backupCount += 1;
    const name = `b${this.#backupCount}`;
    await this.client.create(backups, { metadata: { name }, spec: { target: testBackupTarget(location), ...more } });
    return name;
  }

  /** Runs a backup, and waits until it finishes. */
  async backUp(location = "nodes", more: Partial<Backup["spec"]> = {}): Promise<Backup> {
    return this.untilBackup(await this.beginBackup(location, more), isBackupFinished);
  }

  untilBackup(name: string, isWanted: (backup: Backup) => unknown, stepMs?: number): Promise<Backup> {
    const probe = async () => {
      const backup = await this.client.get(backups, { name });
      return Boolean(isWanted(backup)) && backup;
    };
    return this.until(`${name}: ${isWanted.toString()}`, probe, stepMs);
  }

  /** Runs one attempt at a verification, and returns its result. */
  async verify(name: string) {
    await this.client.patch(
      backups,
      { name },
      { spec: { verificationRequest: crypto.randomUUID() } },
      { type: "merge" },
    );
    return (await this.untilBackup(name, (each) => !isVerificationPending(each))).status!.verification!;
  }

  /** Runs a restore, and waits until it finishes. */
  async restore(spec: Restore["spec"]): Promise<Restore> {
    const { metadata } = await this.client.create(restores, { metadata: { generateName: "restore-" }, spec });
    return this.until("the restore ends", async () => {
      const restore = await this.client.get(restores, { name: metadata.name });
      return isRestoreFinished(restore) && restore;
    });
  }

  /** Returns all Backups in creation order. */
  async listBackups(): Promise<readonly Backup[]> {
    const { items } = await this.client.list(backups, {});
    for (const { metadata } of items) this.#seen.add(metadata.uid);
    const order = [...this.#seen];
    return items.toSorted((a, b) => order.indexOf(a.metadata.uid) - order.indexOf(b.metadata.uid));
  }

  /** Deletes all backups, schedules, restores and repositories, for the next test. */
  async reset(): Promise<void> {
    for (const resource of [backupSchedules, backups, restores, damagedRepositories] as (typeof backups)[]) {
      for (const { metadata } of (await this.client.list(resource, {})).items)
        await undefinedIfNotFound(this.client.delete(resource, { name: metadata.name }));
    }
    this.restic.repositories.clear();
    this.unreachable.clear();
    await this.restartControllers();
  }

  /** Deletes the repositories in a location. Throws if there are none. */
  wipe(location: string): void {
    const keys = [...this.restic.repositories.keys()].filter((key) => key.startsWith(`${location} `));
    if (keys.length === 0) throw new Error(`${location} has no repository`);
    for (const key of keys) this.restic.repositories.delete(key);
  }

  untilProblem(code: string, stepMs = 10_000): Promise<Problem> {
    return this.until(code, async () => (await this.problems()).find((each) => each.code === code), stepMs);
  }

  untilHealthy(stepMs = 10_000): Promise<boolean> {
    return this.until("no problem is left", async () => (await this.problems()).length === 0, stepMs);
  }

  /** Returns the backup and restore problems that `agent status` would report. */
  async problems(): Promise<readonly Problem[]> {
    const keys = Object.keys(problemSources) as (keyof ClusterState)[];
    const state: Record<string, unknown> = {};
    for (const key of keys.filter((each) => /^(backup|damaged|restores|nodes|pods|persistent)/.test(each))) {
      state[key] = (await this.#cluster.api.call("GET", problemSources[key].path)).body.items;
    }
    return problemCatalog
      .find(state, { nowMs: this.clock.now() })
      .filter(({ code }) => /Backup|Restore/.test(code) && code !== "BackupNotVerified");
  }

  async #start(nodeNames: readonly string[]): Promise<void> {
    const administrator = () => this.client;
    const engine: BackupEngine = {
      nodeName: nodeNames[0]!,
      clusterId: "cluster",
      restic: this.restic,
      get administrator() {
        return administrator();
      },
      passwordOf: async (userPassword, name) => btoa(`${name} ${userPassword}`),
      isRestorePending: () => false,
      isPasswordExposed: async () => this.isPasswordExposed(),
      verifyState: () => this.verifyState(),
      stageState: async (backup) => {
        const path = `state/${crypto.randomUUID()}`;
        this.files.set(path, JSON.stringify(backup));
        const recordKeysCopied = async () => void this.keyCopies.push(backup.spec.target.location);
        return { path, recordKeysCopied, [Symbol.dispose]: () => this.files.delete(path) };
      },
    };
    this.#cluster = await startCluster({
      world: { ...createSystemWorld({ level: "error" }), clock: this.clock },
      controllers: true,
      controllerNames,
      controllerOptions: {
        backups: engine,
        chooseNodeForVolumes: async ({ targetNodeName }) => ({ nodeName: targetNodeName ?? nodeNames[0]! }),
      },
      answerProxy: (nodeName, path, request) => this.#answer(nodeName, path.split("/").at(-1)!, request),
    });
    const metadata = { namespace: backupSecretNamespace, name: "backup" };
    await this.client.create(secrets, { metadata, stringData: { password: "sesame" } });
    for (const name of nodeNames) await this.addNode(name);
  }

  /** Simulates the kubelet. */
  async #answer(nodeName: string, route: string, request: Request): Promise<Response> {
    if (this.refuses(nodeName, route)) {
      this.refused.push(`${nodeName} ${route}`);
      return new Response("connection refused", { status: 502 });
    }
    const body: unknown = await request.json();
    if (route === "listing") return new Response(`${JSON.stringify(this.#list(nodeName, body as RepositoryQuery))}\n`);
    if (route === "grant") {
      const grant = body as RepositoryGrant;
      this.#grants.set(grant.token, { ...grant, nodeName });
      return new Response("ok");
    }
    const jobs: Record<string, (nodeName: string, job: never, signal: AbortSignal) => Promise<unknown>> = {
      save: this.#save,
      restore: this.#fill,
      "keep-damaged": async () => true,
      inspect: this.#inspect,
      measure: async (node, job: Pick<VolumeBackupJob, "volumes">) =>
        job.volumes.map((each) => this.#sizeOf(node, each)),
      "restore-host-path": this.#fillHostPath,
    };
    const work = jobs[route]!.call(this, nodeName, body as never, request.signal);
    const result = work.then((value) => ({ result: value }), failureOf);
    const { clock } = this;
    async function* reports(): AsyncGenerator<Uint8Array> {
      for (let outcome; outcome === undefined;) {
        outcome = await raceTimeout(clock, 2_000, { result, late: undefined });
        request.signal.throwIfAborted();
        yield Buffer.from(`${JSON.stringify(outcome ?? { progress: "" })}\n`);
      }
    }
    return new Response(streamFromChunks(reports()));
  }

  #list(nodeName: string, { directory, name, measuresRoom }: RepositoryQuery) {
    const location = nodeBackupTarget(nodeName, directory);
    const repository = this.restic.repositories.get(`${location} ${name}`);
    return {
      snapshotIds: repository?.snapshots.map(({ id }) => id) ?? [],
      dataFileCount: repository?.dataFileCount,
      freeBytes: measuresRoom ? this.freeBytes.get(nodeName) : undefined,
    };
  }

  #sizeOf(nodeName: string, volume: VolumeToBackUp): number {
    return this.sizes.get(fileKeyOf(nodeName, volume)) ?? 0;
  }

  async #save(
    nodeName: string,
    { volumes: wanted, repositories }: VolumeBackupJob,
    signal: AbortSignal,
  ): Promise<object> {
    if (wanted.reduce((sum, each) => sum + this.#sizeOf(nodeName, each), 0) > this.copyBytesMax)
      throw new Error("the disk has too little free space for a copy of the volume");
    const saveCopies = (volume: VolumeToBackUp) => {
      const [path, { tags }] = [fileKeyOf(nodeName, volume), volume];
      const saveTo = (repository: Repository) =>
        this.restic.open(repository, signal).saveDirectory(path, { host: nodeName, tags }).catch(failureOf);
      return Promise.all(repositories.map(saveTo));
    };
    return { snapshots: await Promise.all(wanted.map(saveCopies)), hookErrors: [] };
  }

  async #fill(nodeName: string, { directory, ...snapshot }: VolumeRestoreJob, signal: AbortSignal): Promise<unknown> {
    const path = `${nodeName}/${directory}`;
    return this.files.has(path) || ((await restoreSnapshot(this.restic, snapshot, path, signal)) ?? true);
  }

  async #inspect(nodeName: string, { paths }: PathQuery): Promise<readonly PathInspection[]> {
    const contents = paths.map((path) => this.files.get(`${nodeName}:${path}`));
    return contents.map((content) => ({
      type: content === undefined ? "Missing" : content === "socket" ? "Special" : "Directory",
    }));
  }

  async #fillHostPath(
    nodeName: string,
    { path, asideSuffix, snapshot }: HostPathRestoreJob,
    signal: AbortSignal,
  ): Promise<HostPathRestoreOutcome> {
    if (this.files.has(`${nodeName}:${path}`) && asideSuffix === undefined) return { isKept: true };
    if (snapshot === undefined) return { needsSnapshot: true };
    return { lost: await restoreSnapshot(this.restic, snapshot, `${nodeName}:${path}`, signal) };
  }

  #locate({ label, credentials }: Repository) {
    const [, name, location = ""] = /^the repository (\S+) in (.+)$/.exec(label)!;
    if (this.unreachable.has(location)) throw new Error(`${label} cannot be used: connection refused`);
    const grant = this.#grants.get(credentials["RESTIC_REST_PASSWORD"] ?? "");
    if (grant === undefined) return { key: `${location} ${name}`, access: "full" as const };
    return { key: `${nodeBackupTarget(grant.nodeName, grant.directory)} ${grant.name}`, access: grant.access };
  }
}

function fileKeyOf(nodeName: string, { directory, hostPath, mount }: VolumeToBackUp): string {
  const other = hostPath?.path ?? (mount && `${mount.podUid}/${mount.volumeName}`);
  return other === undefined ? `${nodeName}/${directory}` : `${nodeName}:${other}`;
}

export const testBackupTarget = (location: string) => ({ location, secretName: "backup" });

/** Returns the locations of each volume's copies, by claim. */
export const volumeCopyLocations = ({ status }: Backup): Record<string, readonly string[]> =>
  Object.fromEntries(status!.volumes!.map(({ claim, copies }) => [claim, copies.map(({ location }) => location)]));
