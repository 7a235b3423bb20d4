/**
 * Mounts CSI volumes. Each volume goes through these steps, one at a time:
 *
 * ```
 * record ──► in volumesInUse ──► attached ──► stage (once per node) ──► publish (per pod)
 * unpublish ──► unstage (after the last pod) ──► no record ──► not in volumesInUse
 * ```
 *
 * The controller detaches only volumes that are not in `volumesInUse`. The node therefore reports a volume before it
 * checks the attachment, so no volume is detached while it is mounted.
 *
 * As upstream, a terminating pod waits until its volume is unpublished, but does not wait for an unstage that fails.
 * The volume's record is then reassigned to `noPodUid`.
 *
 * @see k8s.io/kubernetes/pkg/volume/csi
 */
import { dirname } from "node:path/posix";
import {
  volumeAttachmentName,
  csiDigest,
  isDetaching,
  isReason,
  needsAttachment,
  storageBytes,
  uniqueVolumeName,
} from "#api/index.ts";
import { type Client, clientForPod, undefinedIfNotFound, resourceReferences } from "#api/client/index.ts";
import type { ComponentProblem } from "#api/problems/index.ts";
import type { Node, PersistentVolume, Pod } from "#api/types/core.v1.ts";
import type { CSIDriver } from "#api/types/storage.v1.ts";
import { backoffMs, type Cancel, errorMessage, KeyedLock, sleep, type World } from "#lib/base/index.ts";
import { type GrpcCode, type MessageInit, RpcError } from "#lib/grpc/index.ts";
import type { KubeletHost } from "../../host.ts";
import type { PluginCall, PluginMethod } from "../../plugins/plugin-call.ts";
import { claimNameOf } from "../../pod/pod-spec.ts";
import type { FileSystemUsage } from "../../stats/machine-usage.ts";
import type { MountMonitor } from "../mount-monitor.ts";
import {
  AttachLimitError,
  InfeasibleError,
  type ReadyVolume,
  type VolumePlugin,
  type VolumeRequest,
} from "../volume-plugin.ts";
import { readSecret, requestTokens } from "./credentials.ts";
import type { CsiDrivers } from "./csi-drivers.ts";
import { toCsiMapEntries, nodeCapabilities, nodeService, usageUnits } from "./node-api.ts";
import { type CsiPlan, digestInputOf, planCsiVolume } from "./plan.ts";
import { noPodUid, type VolumeRecord, VolumeRecords } from "./volume-records.ts";

export interface CsiVolumesOptions {
  readonly world: World;
  readonly client: Client;
  readonly host: KubeletHost;
  readonly nodeName: string;
  readonly drivers: CsiDrivers;
  readonly monitor: MountMonitor;
  readonly call: PluginCall;
  /** The kubelet root that drivers expect. */
  readonly root: string;
  /** Returns the Node as it was last read or written. */
  readonly node: () => Node | undefined;
  /** Called when `inUse` changes. */
  readonly onInUseChanged: () => void;
}

const republishMs = 60_000;
const unstageBackoff = { initialMs: 500, maxMs: 120_000 } as const;
/** Nodes may not watch VolumeAttachments, so they poll: quickly at first, then once per second, and finally slowly. */
const attachmentPoll = { initialMs: 20, maxMs: 1_000, slowMs: 5_000, quickRetries: 25, timeoutMs: 120_000 } as const;
/**
 * After these errors, the driver may still be working, or may have succeeded. After any other error, the driver has
 * mounted nothing.
 */
const uncertainCodes: readonly GrpcCode[] = [
  "Canceled",
  "DeadlineExceeded",
  "Unavailable",
  "ResourceExhausted",
  "Aborted",
];
/** The numeric gRPC code, as stored in a VolumeAttachment. */
const resourceExhausted = 8;
const infeasibleCodes: readonly GrpcCode[] = ["InvalidArgument", "OutOfRange", "NotFound"];

export class CsiVolumes implements VolumePlugin {
  readonly #options: CsiVolumesOptions;
  readonly #records: VolumeRecords;
  /** Keyed by unique volume name. */
  readonly #locks = new KeyedLock();
  /**
   * Staging paths that this process has staged successfully. The records on disk cannot prove that a path is still
   * staged, because the host may have rebooted.
   */
  readonly #staged = new Set<string>();
  /** The last unstage error of each `noPodUid` record, by staging path. */
  readonly #unstageFailures = new Map<string, string>();
  #cancelUnstage: Cancel | undefined;
  #isStopped = false;

  constructor(options: CsiVolumesOptions) {
    this.#options = options;
    this.#records = new VolumeRecords({ ...options, log: options.world.log });
  }

  /** Call this before the Node status is first written, so that `volumesInUse` never omits a mounted volume. */
  async load(): Promise<void> {
    const { world, host, root } = this.#options;
    // Driver manifests mount these as `Directory` host paths. Ignore errors, because a full disk must not prevent
    // startup.
    for (const directory of [`${root}/pods`, `${root}/plugins`]) {
      await host
        .makeDirectory(directory, 0o750)
        .catch((error: unknown) => world.log.info("failed to create a directory for drivers", { directory, error }));
    }
    await this.#records.load();
    this.#unstageLater();
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancelUnstage?.();
  }

  get problems(): readonly ComponentProblem[] {
    return this.#recordsOf(noPodUid).flatMap(({ driverName, specVolID, stagedAt }) => {
      const failure = this.#unstageFailures.get(stagedAt);
      if (failure === undefined) return [];
      return {
        code: "NodeAgentDegraded",
        detail: `The driver ${driverName} does not unstage the volume ${specVolID}, so it stays on this node: ${failure}`,
        remedy: "Fix the driver. The node retries automatically.",
      };
    });
  }

  /** The names for the Node's `volumesInUse`. */
  get inUse(): readonly string[] {
    return [...new Set(this.#records.all.filter(({ attachmentID }) => attachmentID).map(uniqueNameOf))].toSorted();
  }

  podUids(): readonly string[] {
    return this.#records.all.map(({ podUid }) => podUid).filter((uid) => uid !== noPodUid);
  }

  setUp(request: VolumeRequest): Promise<ReadyVolume> | undefined {
    const source = request.volume.csi ?? request.persistent?.spec?.csi;
    return source && this.#setUp(source.driver, request);
  }

  async tearDown(podUid: string): Promise<void> {
    const failures: unknown[] = [];
    for (const record of this.#recordsOf(podUid)) {
      await this.#locks
        .run(uniqueNameOf(record), () => this.#release(record))
        .catch((error: unknown) => failures.push(error));
    }
    if (failures.length > 0) throw failures[0];
  }

  #recordsOf(podUid: string): readonly VolumeRecord[] {
    return this.#records.all.filter((each) => each.podUid === podUid);
  }

  #unstageLater(retries = 0): void {
    const { clock, log, random } = this.#options.world;
    this.#cancelUnstage?.();
    if (this.#isStopped || this.#recordsOf(noPodUid).length === 0) return;
    this.#cancelUnstage = clock.after(backoffMs(unstageBackoff, retries, random), () => {
      this.tearDown(noPodUid).catch((error: unknown) => {
        log.debug("failed to unstage a volume, will retry", { error });
        this.#unstageLater(retries + 1);
      });
    });
  }

  async #setUp(driver: string, request: VolumeRequest): Promise<ReadyVolume> {
    const { world, root, monitor } = this.#options;
    const answer = await this.#call(driver, nodeService.getCapabilities, {});
    const capabilities = new Set(answer.capabilities.flatMap(({ rpc }) => rpc?.type ?? []));
    const object = await this.#objectOf(driver, request.pod.metadata.uid);
    const digest = await csiDigest(digestInputOf(request));
    const plan = planCsiVolume({ ...request, object, capabilities, root, digest });
    const record = await this.#record(plan, request);
    const publishContext = plan.needsAttachment ? await this.#awaitAttachment(record, request.signal) : {};
    if (publishContext === undefined) return this.#setUp(driver, request);
    await this.#locks.run(uniqueNameOf(record), async () => {
      if (plan.stagingPath && !(await this.#isStaged(plan.stagingPath)))
        await this.#stage(plan, record, publishContext);
      await this.#publish(plan, record, { publishContext, object, pod: request.pod });
    });
    const volume = describeVolume(request);
    monitor.add({ pod: request.pod, path: plan.targetPath, volume, timeoutCode: "VolumeUnresponsive" });
    return {
      path: plan.targetPath,
      readOnly: plan.readOnly,
      appliesFsGroup: plan.appliesFsGroup,
      ...(object?.spec.requiresRepublish ? { refreshAtMs: world.clock.now() + republishMs } : {}),
      usage: async () => (capabilities.has(nodeCapabilities.stats) ? this.#usage(plan) : undefined),
      expand: (volume, { isWithdrawn }) =>
        capabilities.has(nodeCapabilities.expand)
          ? this.#expand(plan, volume, isWithdrawn)
          : Promise.reject(new InfeasibleError("NodeExpand is not supported by the CSI driver")),
    };
  }

  async #record(plan: CsiPlan, { pod, persistent }: VolumeRequest): Promise<VolumeRecord> {
    const { nodeName, onInUseChanged } = this.#options;
    const name = { podUid: pod.metadata.uid, specVolID: plan.name };
    const known = this.#records.get(name);
    if (known && known.volumeHandle !== plan.volumeHandle) {
      throw new Error(
        `an inline volume and a PersistentVolume of the pod are both named ${plan.name}; rename the inline volume`,
      );
    }
    const record = await this.#records.save({
      stagedAt: "",
      publishedAt: "",
      ...known,
      ...name,
      driverName: plan.driver,
      volumeHandle: plan.volumeHandle,
      nodeName,
      attachmentID: plan.needsAttachment ? await volumeAttachmentName(plan, nodeName) : "",
      volumeLifecycleMode: persistent ? "Persistent" : "Ephemeral",
    });
    if (plan.needsAttachment || known?.attachmentID) onInUseChanged();
    return record;
  }

  #objectOf(driver: string, podUid: string): Promise<CSIDriver | undefined> {
    return undefinedIfNotFound(
      clientForPod(this.#options.client, podUid).get(resourceReferences.csiDrivers, { name: driver }),
    );
  }

  /**
   * Waits for the attachment and returns its metadata, or undefined if the CSIDriver no longer requires an attachment.
   */
  async #awaitAttachment(
    record: VolumeRecord,
    signal: AbortSignal,
  ): Promise<Readonly<Record<string, string>> | undefined> {
    const { world, client, node, drivers } = this.#options;
    const endMs = world.clock.monotonicMs() + attachmentPoll.timeoutMs;
    for (let retries = 0; ; retries++) {
      signal.throwIfAborted();
      const isReported = node()?.status?.volumesInUse?.includes(uniqueNameOf(record)) === true;
      const attachment = await client
        .get(resourceReferences.volumeAttachments, { name: record.attachmentID })
        .catch((error: unknown) => {
          // A node gets Forbidden instead of NotFound for a missing attachment.
          if (!isReason(error, "NotFound", "Forbidden")) throw error;
        });
      const object = await this.#objectOf(record.driverName, record.podUid);
      if (!needsAttachment(record.driverName, object)) return undefined;
      const { attached, attachmentMetadata = {}, attachError } = attachment?.status ?? {};
      if (isReported && attached && !isDetaching(attachment!)) return attachmentMetadata;
      if (
        !attached &&
        attachError?.errorCode === resourceExhausted &&
        object?.spec.nodeAllocatableUpdatePeriodSeconds
      ) {
        await drivers.renewLimit(record.driverName);
        throw new AttachLimitError(`the node has reached its limit of attached volumes: ${attachError.message}`);
      }
      if (world.clock.monotonicMs() >= endMs) {
        throw new Error(
          `timed out waiting for VolumeAttachment ${record.attachmentID}: ${attachError?.message ?? "not attached"}`,
        );
      }
      const { quickRetries, slowMs } = attachmentPoll;
      await sleep(world.clock, retries < quickRetries ? backoffMs(attachmentPoll, retries, world.random) : slowMs);
    }
  }

  /** A broken mount does not count, because publishing would pass it on to the new pod. */
  async #isStaged(path: string): Promise<boolean> {
    return this.#staged.has(path) && (await this.#options.host.storage.findBrokenMounts([path])).length === 0;
  }

  async #stage(plan: CsiPlan, record: VolumeRecord, publishContext: Readonly<Record<string, string>>): Promise<void> {
    const { client, host } = this.#options;
    const { stagingPath, capability } = plan;
    const secrets = toCsiMapEntries(await readSecret(clientForPod(client, record.podUid), plan.stageSecret));
    await this.#mount(record, { stagedAt: stagingPath }, async () => {
      await host.storage.makeMountPoint(stagingPath);
      await this.#call(plan.driver, nodeService.stage, {
        volumeId: plan.volumeHandle,
        stagingPath,
        capability,
        secrets,
        publishContext: toCsiMapEntries(publishContext),
        volumeContext: toCsiMapEntries(plan.attributes),
      });
    });
    this.#staged.add(stagingPath);
    const left = this.#recordsOf(noPodUid).find(({ stagedAt }) => stagedAt === stagingPath);
    if (left) await this.#release(left);
  }

  async #publish(plan: CsiPlan, record: VolumeRecord, { publishContext, object, pod }: PublishInput): Promise<void> {
    const { client, host } = this.#options;
    const { stagingPath, targetPath, capability, readOnly } = plan;
    await this.#records.save({ ...this.#records.get(record)!, stagedAt: stagingPath });
    const tokens = await requestTokens(client, pod, object);
    const isSecret = object?.spec.serviceAccountTokenInSecrets === true;
    const secrets = toCsiMapEntries({
      ...(await readSecret(clientForPod(client, record.podUid), plan.publishSecret)),
      ...(isSecret && tokens),
    });
    const volumeContext = toCsiMapEntries({ ...plan.attributes, ...plan.podInfo, ...(!isSecret && tokens) });
    await this.#mount(record, { publishedAt: targetPath }, async () => {
      // The driver creates the target itself.
      await host.storage.makeMountPoint(dirname(targetPath));
      await this.#call(plan.driver, nodeService.publish, {
        volumeId: plan.volumeHandle,
        stagingPath,
        targetPath,
        capability,
        readOnly,
        publishContext: toCsiMapEntries(publishContext),
        secrets,
        volumeContext,
      });
    });
  }

  /** Records the path before the call, and keeps the record unless the call definitely mounted nothing. */
  async #mount(
    name: VolumeRecord,
    change: { stagedAt: string } | { publishedAt: string },
    call: () => Promise<void>,
  ): Promise<void> {
    const before = this.#records.get(name)!;
    const during = await this.#records.save({ ...before, ...change });
    try {
      await call();
    } catch (error) {
      const isCertain = error instanceof RpcError && !uncertainCodes.includes(error.code);
      if (!isCertain) throw error;
      const path = "stagedAt" in change ? during.stagedAt : during.publishedAt;
      await this.#records.save(before);
      const isInUse = this.#records.all.some((each) => each.stagedAt === path || each.publishedAt === path);
      if (!isInUse) await this.#removeMountPoint(path);
      throw error;
    }
  }

  async #release(name: VolumeRecord): Promise<void> {
    const record = this.#records.get(name);
    if (!record) return;
    const { driverName, volumeHandle: volumeId, publishedAt: targetPath, stagedAt: stagingPath } = record;
    if (targetPath) {
      await this.#call(driverName, nodeService.unpublish, { volumeId, targetPath }).catch(unlessVolumeIsGone);
      await this.#removeMountPoint(targetPath);
      await this.#records.save({ ...record, publishedAt: "" });
    }
    const isLast = this.#records.all.filter(({ stagedAt }) => stagedAt === stagingPath).length === 1;
    if (stagingPath && isLast) await this.#unstageOrPassOn(record);
    await this.#records.remove(record);
    if (record.podUid === noPodUid) this.#unstageFailures.delete(stagingPath);
    if (record.attachmentID) this.#options.onInUseChanged();
  }

  /**
   * Unstages the volume, or on failure reassigns its record to `noPodUid` for retries. Rejects if `noPodUid` already has a
   * record with that name.
   */
  async #unstageOrPassOn(record: VolumeRecord): Promise<void> {
    const { driverName, volumeHandle: volumeId, stagedAt: stagingPath } = record;
    this.#staged.delete(stagingPath);
    try {
      await this.#call(driverName, nodeService.unstage, { volumeId, stagingPath }).catch(unlessVolumeIsGone);
      await this.#removeMountPoint(stagingPath);
    } catch (error) {
      if (record.podUid === noPodUid) this.#unstageFailures.set(stagingPath, errorMessage(error));
      const left = { ...record, podUid: noPodUid, publishedAt: "" };
      if (this.#records.get(left)) throw error;
      await this.#records.save(left);
      this.#unstageLater();
    }
  }

  /** Also removes the volume's directory. Higher directories stay, because drivers may have them mounted. */
  #removeMountPoint(path: string): Promise<void> {
    return this.#options.host.storage.removeMountPoint(path, dirname(dirname(path)));
  }

  async #usage({ driver, volumeHandle, targetPath, stagingPath }: CsiPlan): Promise<FileSystemUsage | undefined> {
    const request = { volumeId: volumeHandle, volumePath: targetPath, stagingPath };
    const { usage } = await this.#call(driver, nodeService.getVolumeStats, request);
    const [bytes, inodes] = [usageUnits.bytes, usageUnits.inodes].map((unit) =>
      usage.find((each) => each.unit === unit),
    );
    if (!bytes) return undefined;
    return {
      device: "",
      totalBytes: bytes.total,
      availableBytes: bytes.available,
      usedBytes: bytes.used,
      inodes: inodes?.total ?? 0,
      inodesFree: inodes?.available ?? 0,
    };
  }

  async #expand(plan: CsiPlan, { spec }: PersistentVolume, isWithdrawn: boolean): Promise<void> {
    const { volumeHandle: volumeId, targetPath: volumePath, stagingPath, capability } = plan;
    const secrets = toCsiMapEntries(await readSecret(this.#options.client, spec.csi!.nodeExpandSecretRef));
    const capacityRange = { requiredBytes: storageBytes(spec.capacity) };
    const request = { volumeId, volumePath, stagingPath, capability, secrets, capacityRange };
    try {
      await this.#locks.run(uniqueVolumeName(plan), () => this.#call(plan.driver, nodeService.expand, request));
    } catch (error) {
      const isInfeasible =
        error instanceof RpcError &&
        (isWithdrawn ? !uncertainCodes.includes(error.code) : infeasibleCodes.includes(error.code));
      throw isInfeasible ? new InfeasibleError(error.message, { cause: error }) : error;
    }
  }

  /** Formats errors as Go's gRPC does, so that users can find them in the drivers' issue trackers. */
  async #call<Request, Response>(
    driver: string,
    method: PluginMethod<Request, Response>,
    request: MessageInit<Request>,
  ): Promise<Response> {
    const { endpoint } = await this.#options.drivers.find(driver);
    return this.#options.call(endpoint, method, request).catch((error: unknown) => {
      if (!(error instanceof RpcError)) throw error;
      throw new RpcError(error.code, `rpc error: code = ${error.code} desc = ${error.message}`, { cause: error });
    });
  }
}

interface PublishInput {
  readonly publishContext: Readonly<Record<string, string>>;
  readonly object: CSIDriver | undefined;
  readonly pod: Pod;
}

const uniqueNameOf = ({ driverName, volumeHandle }: VolumeRecord): string =>
  uniqueVolumeName({ driver: driverName, volumeHandle });

function describeVolume({ pod, volume }: VolumeRequest): string {
  const claim = claimNameOf(pod, volume);
  return claim === undefined ? `volume ${volume.name}` : `claim ${pod.metadata.namespace}/${claim}`;
}

/** A driver that no longer knows the volume cannot unmount it. In that case the kubelet unmounts the volume. */
function unlessVolumeIsGone(error: unknown): void {
  if (!(error instanceof RpcError && error.code === "NotFound")) throw error;
}
