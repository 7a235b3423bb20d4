/** Records the timeline on the leader. Problems come from scans, and whatever a scan could miss comes from watches. */
import { changeCauseAnnotation, composeProjectLabel, releaseOfLabel } from "#api/application/index.ts";
import {
  type Client,
  createInformer,
  type Informer,
  type ResourceReference,
  resourceReferences,
} from "#api/client/index.ts";
import {
  deletedClaims,
  formatTime,
  isConditionTrue,
  isNodeReady,
  type KubeObject,
  localVolumeAnnotations,
  parseTime,
} from "#api/index.ts";
import {
  type CoreClusterState,
  nodeDownCodes,
  type Problem,
  type ProblemCatalog,
  problemObjectOf,
} from "#api/problems/index.ts";
import type { Deployment } from "#api/types/apps.v1.ts";
import type { Job } from "#api/types/batch.v1.ts";
import type { ConfigMap, Event, Namespace, PersistentVolumeClaim, Pod } from "#api/types/core.v1.ts";
import { fairShare, Retention, type World } from "#lib/base/index.ts";
import { entryEndMs, type NodeRecord, type TimelineRecord } from "../../api/timeline-record.ts";
import type { TimelineEntry } from "../../api/timeline.ts";
import { findInSlices, type ProblemScan, type ProblemScanner } from "../problem-scanner.ts";
import { findDowntimeStartMs, findLastSeenMs, type LastWrite } from "./downtime.ts";
import { crashesOf, releaseOf, rolloutOf, workloadNamesOf } from "./entries.ts";
import { earlyErasuresOf, erasuresOf, freedFilesReason } from "./erasures.ts";
import { Journal, retentionMs, timelineObject } from "./journal.ts";

export interface TimelineRecorderOptions {
  readonly world: World;
  readonly client: Client;
  readonly catalog: ProblemCatalog;
  readonly scanner: Pick<ProblemScanner, "scan">;
  readonly nodeName: string;
  readonly store: TimelineStore;
}

export interface TimelineStore {
  load(): Promise<TimelineState & { readonly lastWrite: LastWrite | undefined }>;
  /** Writes what has changed, comparing by identity. An unchanged state is written only by the first and final saves. */
  save(state: TimelineState, write: LastWrite): Promise<void>;
}

export interface TimelineState {
  readonly records: readonly TimelineRecord[];
  /** What each node last reported, by UID. */
  readonly nodes: ReadonlyMap<string, NodeRecord>;
}

/** The longest time that a rule waits before it reports a problem with its true start. */
const detectionMsMax = 15 * 60_000;
/** A client that does not wait for its pods ends its release before the rollouts begin. */
const rolloutDelayMsMax = 5_000;
const briefObjectsMax = 200;
const removedNodesMax = 100;
/** Per scan. Further reboots are recorded without a `lastSeenTime`. */
const lastSeenLookupsMax = 16;

export class TimelineRecorder {
  readonly #options: TimelineRecorderOptions;
  readonly #journal: Journal;
  readonly #retention: Retention;
  readonly #informers = new DisposableStack();
  readonly #namespaces: Informer<Namespace>;
  #nodes: TimelineState["nodes"];
  /** What happened before this was the previous leader's to record, and may have been discarded since. */
  readonly #takeoverMs: number;
  /** Whether a viewer could find each namespaced problem of the last scan, by ID. */
  #viewable: ReadonlyMap<string, boolean> = new Map();
  #scannedMs: number;
  /** The Jobs that have failed since the last scan, which may not see them any more. */
  #releases: Informer<ConfigMap> | undefined;
  #failedJobs: Job[] = [];
  /** Likewise for the claims that were rewound, which a user may acknowledge at once. */
  #rewoundClaims: PersistentVolumeClaim[] = [];

  /** Resolves once the existing objects have been read. */
  static async start(options: TimelineRecorderOptions): Promise<TimelineRecorder> {
    const { world, client, store } = options;
    const { lastWrite, ...state } = await store.load();
    const nowMs = world.clock.now();
    const downMs = lastWrite && (await findDowntimeStartMs(client, lastWrite, nowMs));
    const recorder = new TimelineRecorder(options, state, lastWrite ? (downMs ?? nowMs) : nowMs - retentionMs);
    if (downMs !== undefined) {
      const time = formatTime(downMs);
      recorder.add(`gap/${time}`, {
        type: "gap",
        reason: "notRecorded",
        object: timelineObject,
        time,
        endTime: formatTime(nowMs),
      });
    }
    await recorder.#watchObjects();
    return recorder;
  }

  private constructor(options: TimelineRecorderOptions, { records, nodes }: TimelineState, recordedUntilMs: number) {
    this.#options = options;
    this.#retention = new Retention(options.world.clock, retentionMs);
    this.#nodes = nodes;
    this.#scannedMs = recordedUntilMs - 1;
    this.#takeoverMs = recordedUntilMs - detectionMsMax;
    this.#namespaces = this.#watch(resourceReferences.namespaces, () => undefined);
    this.#journal = new Journal(records, (name) => this.#namespaces.get(name)?.metadata.uid);
  }

  /** The entry is saved in the next round. Frequent entries with the same `subject` are merged. */
  add(subject: string, entry: TimelineEntry): void {
    if (Date.parse(entry.time) >= this.#takeoverMs) this.#journal.addOccurrence(subject, entry);
  }

  /** Rejects if the timeline is incomplete or cannot be saved. The next round saves what this one could not. */
  async runRound(): Promise<void> {
    const scan = await this.#options.scanner.scan();
    if (scan.timeMs !== this.#scannedMs) {
      const cutoffMs = this.#retention.cutoffMs(scan.timeMs, this.#journal.oldestEndMs);
      this.#journal.prune(cutoffMs);
      this.#recordNodes(scan, await this.#findLastSeenTimes(scan), cutoffMs);
      await this.#updateViewable(scan);
      this.#recordProblems(scan);
      this.#scannedMs = scan.timeMs;
      this.#endAbandonedReleases();
    }
    await this.#save(false);
    if (scan.unread.length > 0) throw new Error(`these lists cannot be read: ${scan.unread.join(", ")}`);
  }

  /** Rejects if this server can no longer write as the leader. */
  async stop(): Promise<void> {
    this.#informers.dispose();
    await this.#save(true);
  }

  #save(isFinal: boolean): Promise<void> {
    const { store, world, nodeName: node } = this.#options;
    return store.save(
      { records: this.#journal.records, nodes: this.#nodes },
      { node, timeMs: world.clock.now(), isFinal },
    );
  }

  async #watchObjects(): Promise<void> {
    const { configMaps, deployments, jobs, persistentVolumeClaims, pods } = resourceReferences;
    await this.#namespaces.synced;
    const releases = this.#watch(configMaps, (record) => this.#recordRelease(record), {
      labelSelector: releaseOfLabel,
    });
    await releases.synced;
    this.#releases = releases;
    await this.#watch(deployments, (deployment, old) => this.#recordRollout(deployment, old)).synced;
    await this.#watch(pods, (pod, old) => this.#recordCrashes(pod, old)).synced;
    await this.#watch(jobs, (job, old) => {
      if (old && !hasFailed(old) && hasFailed(job)) this.#failedJobs = withBriefObject(this.#failedJobs, job);
    }).synced;
    await this.#watch(persistentVolumeClaims, (claim, old) => {
      if (old && rewindsOf(claim) && rewindsOf(claim) !== rewindsOf(old))
        this.#rewoundClaims = withBriefObject(this.#rewoundClaims, claim);
    }).synced;
    this.#watchErasures();
  }

  /** Does not wait for the informers, because a new cluster does not serve DeletedClaims yet. */
  #watchErasures(): void {
    const { clock } = this.#options.world;
    const add = (entries: ReturnType<typeof erasuresOf>) => {
      for (const entry of entries) this.add(`erasure/${entry.object.name}/${entry.claim}/${entry.reason}`, entry);
    };
    const records = this.#watch(deletedClaims, () => undefined);
    records.subscribe(({ type, object }) => {
      if (type === "deleted") add(erasuresOf(object, clock.now()));
    });
    const onEvent = (event: Event) =>
      void records.synced.then(() => add(earlyErasuresOf(event, records.list(), clock.now())));
    this.#watch(resourceReferences.events, onEvent, { fieldSelector: `reason=${freedFilesReason}` });
  }

  #watch<T extends KubeObject>(
    resource: ResourceReference<T>,
    onChange: (object: T, old?: T) => void,
    selection: { readonly labelSelector?: string; readonly fieldSelector?: string } = {},
  ): Informer<T> {
    const { world, client } = this.#options;
    const informer = createInformer({ world, client, resource, ...selection });
    informer.subscribe((change) => {
      if (change.type !== "deleted") onChange(change.object, change.type === "updated" ? change.old : undefined);
    });
    informer.start();
    this.#informers.defer(() => informer.stop());
    return informer;
  }

  #recordCrashes(pod: Pod, old: Pod | undefined): void {
    const { labels } = pod.metadata;
    // Another release that crashes alike is another incident.
    const revision = labels?.["pod-template-hash"] ?? labels?.["controller-revision-hash"];
    for (const entry of crashesOf(pod, old, this.#options.world.clock.now())) {
      const { object, container, exitCode, reason } = entry;
      this.add(["crash", object.kind, object.name, revision, container, exitCode, reason].join("/"), entry);
    }
  }

  /** Only the outcome of a recorded release can change, so editing its ConfigMap does not rewrite history. */
  #recordRelease(record: ConfigMap): void {
    const entry = releaseOf(record);
    if (entry === undefined) return;
    const { uid, labels, namespace } = record.metadata;
    const subject = `release/${labels![releaseOfLabel]}/${uid}`;
    const known = this.#journal.latest(subject, namespace);
    if (known?.type !== "release") return this.add(subject, entry);
    const { status, message } = entry;
    if (status === "Deploying" || known.status === "Succeeded" || known.status === "Failed") return;
    const endTime = known.status === "Deploying" ? formatTime(this.#options.world.clock.now()) : known.endTime;
    this.#journal.set(subject, { ...known, status, message, endTime });
  }

  /** A record can be deleted before its release has ended. */
  #endAbandonedReleases(): void {
    const { world } = this.#options;
    const running = this.#journal.records.filter(
      ({ entry }) => entry.type === "release" && entry.status === "Deploying",
    );
    if (running.length === 0 || this.#releases === undefined) return;
    const uids = new Set(Array.from(this.#releases.list(), ({ metadata }) => metadata.uid));
    for (const { subject, entry } of running) {
      if (entry.type === "release" && !uids.has(subject.split("/")[2]!))
        this.#journal.set(subject, { ...entry, status: "Interrupted", endTime: formatTime(world.clock.now()) });
    }
  }

  #recordRollout(deployment: Deployment, old: Deployment | undefined): void {
    const rollout = rolloutOf(deployment, old, this.#options.world.clock.now());
    if (rollout === undefined) return;
    const { uid, name, namespace, labels, annotations } = deployment.metadata;
    const subject = `rollout/${uid}/${rollout.revision}`;
    const causedRollout = ({ entry }: TimelineRecord) =>
      entry.type === "release" &&
      entry.object.namespace === namespace &&
      entry.object.name === (labels?.[composeProjectLabel] ?? name) &&
      (entry.status === "Deploying" || Date.parse(rollout.time) - entryEndMs(entry) < rolloutDelayMsMax);
    const isAnnotated = /^release \d+ by /.test(annotations?.[changeCauseAnnotation] ?? "");
    // The annotation outlives its release, so it alone does not prove that a release made this change. A new Deployment
    // may lack it, because Compose adds it in a second request.
    const isOfRelease =
      (isAnnotated && !old) || ((isAnnotated || rollout.revision === 1) && this.#journal.records.some(causedRollout));
    if (!isOfRelease && !this.#journal.latest(subject, namespace)) this.add(subject, rollout);
  }

  /** Returns the `lastSeenTime` of the nodes that have rebooted since the last scan, by UID. */
  async #findLastSeenTimes({ state: { nodes = [] }, timeMs }: ProblemScan): Promise<ReadonlyMap<string, string>> {
    const rebooted = nodes.flatMap((node) => {
      const bootId = this.#nodes.get(node.metadata.uid)?.bootId;
      return bootId && !node.status?.nodeInfo?.bootID?.startsWith(bootId) ? [{ node, bootId }] : [];
    });
    const times = new Map<string, string>();
    for (const { node, bootId } of rebooted.slice(0, lastSeenLookupsMax)) {
      const seenMs = await findLastSeenMs(this.#options.client, node, bootId);
      // The node's clock may be wrong.
      if (seenMs && seenMs < timeMs && seenMs > timeMs - retentionMs) times.set(node.metadata.uid, formatTime(seenMs));
    }
    return times;
  }

  #recordNodes(
    { state: { nodes, pods = [] }, timeMs }: ProblemScan,
    lastSeenTimes: ReadonlyMap<string, string>,
    cutoffMs: number,
  ): void {
    if (nodes === undefined) return;
    let podsByNode: ReadonlyMap<string | undefined, readonly Pod[]> | undefined;
    const reports = nodes.map(({ metadata, status }) => {
      const uid = metadata.uid;
      const known = this.#nodes.get(uid);
      const bootId = status?.nodeInfo?.bootID?.slice(0, 64) ?? "";
      const kubeletVersion = status?.nodeInfo?.kubeletVersion?.slice(0, 64) ?? "";
      if (known?.bootId === bootId && known.kubeletVersion === kubeletVersion && !known.removedMs)
        return [uid, known] as const;
      const common = { time: formatTime(timeMs), object: problemObjectOf("Node", metadata) };
      if (known?.bootId && known.bootId !== bootId) {
        podsByNode ??= Map.groupBy(pods, ({ spec }) => spec?.nodeName);
        this.add(`reboot/${uid}`, {
          type: "reboot",
          ...common,
          lastSeenTime: lastSeenTimes.get(uid),
          workloads: workloadNamesOf(podsByNode.get(metadata.name) ?? []),
        });
      }
      if (known?.kubeletVersion && known.kubeletVersion !== kubeletVersion)
        this.add(`upgrade/${uid}/${kubeletVersion}`, {
          type: "upgrade",
          ...common,
          from: known.kubeletVersion,
          to: kubeletVersion,
        });
      return [uid, { name: metadata.name, bootId, kubeletVersion }] as const;
    });
    const present = new Map<string, NodeRecord>(reports);
    const removed = [...this.#nodes]
      .filter(([uid, { removedMs = timeMs }]) => !present.has(uid) && removedMs > cutoffMs)
      .map(([uid, node]) => [uid, node.removedMs ? node : { ...node, removedMs: timeMs }] as const)
      .sort(([, a], [, b]) => b.removedMs! - a.removedMs!);
    this.#nodes = new Map([...present, ...removed.slice(0, removedNodesMax)]);
  }

  /** Finds out which problems a namespace's viewer could find. This is a second scan, so only a new problem causes it. */
  async #updateViewable({ state, problems, timeMs: nowMs }: ProblemScan): Promise<void> {
    const { catalog, world } = this.#options;
    const ids = problems.flatMap(({ id, object }) => (object.namespace === undefined ? [] : id));
    if (ids.every((id) => this.#viewable.has(id))) {
      this.#viewable = new Map(ids.map((id) => [id, this.#viewable.get(id)!]));
      return;
    }
    const found = await findInSlices(world.clock, catalog.findInSteps(viewerStateOf(catalog, state), { nowMs }));
    const foundIds = new Set(found.problems.map(({ id }) => id));
    this.#viewable = new Map(ids.map((id) => [id, foundIds.has(id)]));
  }

  #recordProblems({ state, problems, unread, timeMs: nowMs }: ProblemScan): void {
    const { catalog } = this.#options;
    const jobs = this.#failedJobs.splice(0);
    const claims = this.#rewoundClaims.splice(0);
    const partialStates = [
      ...(jobs.length > 0 ? [{ jobs }] : []),
      ...(claims.length > 0 ? [{ persistentVolumeClaims: claims }] : []),
    ];
    const brief = partialStates.flatMap((each) => catalog.find(each, { nowMs }));
    const downNodes = new Set(state.nodes?.filter((node) => !isNodeReady(node)).map(({ metadata }) => metadata.name));
    // A namespace may have been replaced since the scan.
    const isCurrent = ({ object: { namespace = "" } }: Problem) =>
      (parseTime(this.#namespaces.get(namespace)?.metadata.creationTimestamp) ?? 0) <= nowMs;
    this.#journal.observe([...problems, ...brief].filter(isCurrent), {
      nowMs,
      earliestMs: this.#scannedMs - detectionMsMax,
      isUnknown: ({ code, object }) =>
        unread.length > 0 ||
        (object.kind === "Node" && downNodes.has(object.name) && !nodeDownCodes.some((each) => each === code)),
      isRestricted: ({ id, object }) =>
        object.namespace === undefined || !(this.#viewable.get(id) || brief.some((each) => each.id === id)),
    });
  }
}

const withBriefObject = <T extends KubeObject>(objects: readonly T[], added: T): T[] =>
  fairShare([...objects, added], briefObjectsMax, ({ metadata }) => metadata.namespace);

const rewindsOf = ({ metadata }: PersistentVolumeClaim) => metadata.annotations?.[localVolumeAnnotations.rewinds];

const hasFailed = ({ status }: Job): boolean => isConditionTrue(status?.conditions, "Failed");

/** Returns the lists that the `view` role can read in a namespace. */
const viewerStateOf = ({ sources }: ProblemCatalog, state: CoreClusterState): CoreClusterState =>
  Object.fromEntries(Object.entries(state).filter(([key]) => sources[key]?.isPerNamespace && key !== "secrets"));
