/**
 * Keeps one volume from taking the space of the others. Before the disk of the local volumes or the pool fills, it stops
 * the writer that is furthest over its claim, and only then frees the files of deleted claims.
 */
import pLimit from "p-limit";
import { type Client, resourceReferences } from "#api/client/index.ts";
import { isMountOnlyPod, isReason, localDirectoryOf, storageBytes } from "#api/index.ts";
import type { ComponentProblem } from "#api/problems/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { type Cancel, coalescedDelayMs, isWithin, raceTimeout, repeat } from "#lib/base/index.ts";
import { DeletedFiles, type DeletedFilesOptions, type RoomNeed } from "./deleted-files.ts";
import { localDirectories, localPathOf } from "./local-directories.ts";
import {
  checkDelayMsOf,
  explainStop,
  fillRateOf,
  findFurthestOverClaim,
  hasAmpleRoom,
  isOverClaim,
  type MeasuredVolume,
  overClaimProblemOf,
  roomFloorOf,
  roomLimitOf,
  shareOfLoss,
  type Space,
} from "./oversized-volumes.ts";
import type { LocalVolumeWriter } from "./pod-storage.ts";
import type { DiskRoom } from "./storage-host.ts";
import { VolumeMeter } from "./volume-meter.ts";
import type { VolumeRequest } from "./volume-plugin.ts";
import type { VolumePool } from "./volume-pool.ts";

export interface VolumeSpaceOptions extends DeletedFilesOptions {
  readonly client: Client;
  readonly pool: Pick<
    VolumePool,
    "paths" | "diskPath" | "measureSpareBytes" | "canShrink" | "resizedAtMs" | "shrinkNow"
  >;
  readonly writers: () => readonly LocalVolumeWriter[];
  /** Called when pods that have waited for room may start. */
  readonly onRoom: () => void;
}

/** The parts of the kubelet that start after the volumes. */
export interface SpaceRelief {
  /** Fails the pod, and resolves once it no longer writes. */
  readonly killPod: (pod: Pod, message: string) => Promise<void>;
  readonly removeUnusedImages: () => Promise<void>;
}

interface Reading extends DiskRoom {
  readonly atMs: number;
  readonly bytesPerMs: number;
}

const spaces: readonly Space[] = ["disk", "pool"];
const upkeepMs = 5_000;
/** How often a volume is measured while there is room. */
const sampleMs = 5 * 60_000;
/** How long a decision waits for volumes with many files, depending on how fast the space fills. */
const measureMs = { fast: 50, slow: 2_000 };
/** Measuring starts this long before a space would be full, so that volumes with many files are known by then. */
const approachMs = 30_000;
const killMsMax = 5_000;

export class VolumeSpace {
  readonly #options: VolumeSpaceOptions;
  readonly #deleted: DeletedFiles;
  readonly #meter: VolumeMeter;
  readonly #stopping = pLimit(1);
  readonly #freeing = pLimit(1);
  readonly #readings = new Map<Space, Reading>();
  /** The room that the last relief has left. Nothing more is done until the shortage gets worse. */
  readonly #relievedAt = new Map<Space, number>();
  /** Since when a decision has waited for a volume that takes long to measure. */
  readonly #undecidedSinceMs = new Map<Space, number>();
  /** This map and the next are keyed by the volume's path. */
  readonly #stopped = new Map<string, MeasuredVolume & { readonly space: Space }>();
  readonly #sampledAtMs = new Map<string, number>();
  #relief: SpaceRelief | undefined;
  #hasDeletedFiles = false;
  #isFreeing = false;
  #admittedAtMs = -Infinity;
  #cancelCheck: Cancel | undefined;
  #cancelUpkeep: Cancel | undefined;

  constructor(options: VolumeSpaceOptions) {
    this.#options = options;
    this.#deleted = new DeletedFiles(options);
    const readRoom = () => ({ disk: this.#roomOf("disk").roomBytes, pool: this.#roomOf("pool").roomBytes });
    this.#meter = new VolumeMeter({ ...options, readRoom });
  }

  get problems(): readonly ComponentProblem[] {
    return this.#stopped.size === 0 ? [] : [overClaimProblemOf([...this.#stopped.values()])];
  }

  start(relief: SpaceRelief): void {
    this.#relief = relief;
    this.#checkIn(0);
    this.#cancelUpkeep = repeat(this.#options.world.clock, upkeepMs, () => this.#logFailure(this.#upkeep()));
  }

  stop(): void {
    this.#relief = undefined;
    this.#cancelCheck?.();
    this.#cancelUpkeep?.();
  }

  /** Rejects while a pod must not start to write to a local volume. A running pod is left to the next check. */
  async admit({ pod, persistent, readOnly }: VolumeRequest): Promise<void> {
    if (readOnly || isMountOnlyPod(pod)) return;
    const path = localPathOf(this.#options.directory, "localVolumes", localDirectoryOf(persistent!));
    const space = this.#stopped.get(path)?.space ?? this.#spaceOf(path);
    const room = this.#roomOf(space);
    // A restarted kubelet has forgotten whom it has stopped.
    const isTight = this.#stopped.has(path) ? !hasAmpleRoom(room) : room.roomBytes < roomLimitOf(room, Infinity);
    if (isTight && pod.status?.phase !== "Running") {
      const claim = `${pod.metadata.namespace}/${persistent!.spec.claimRef!.name}`;
      const volume = {
        claim,
        capacityBytes: storageBytes(persistent!.spec.capacity),
        usedBytes: await this.#meter.measure(path),
      };
      if (isOverClaim(volume)) {
        this.#stopped.set(path, { ...volume, space });
        throw new Error(explainStop(volume));
      }
    }
    this.#stopped.delete(path);
    this.#admittedAtMs = this.#options.world.clock.monotonicMs();
    if (this.#cancelCheck === undefined) this.#checkIn(0);
  }

  /**
   * Frees deleted files, because writing below `path` lacks `missingBytes`. Returns whether it has freed any.
   *
   * @param directoriesMin for work of unknown size, which would otherwise start over for each small directory
   */
  makeRoom(path: string, missingBytes: number, purpose: string, directoriesMin = 0): Promise<boolean> {
    const space = this.#spaceOf(path);
    if (space === "disk" && !this.#isOnDisk(path)) return Promise.resolve(false);
    const wantedBytes = this.#roomOf(space).roomBytes + missingBytes;
    const isMet = async (freed: number) => freed >= directoriesMin && this.#roomOf(space).roomBytes >= wantedBytes;
    return this.#free(space, { purpose, isMet, bytesMin: missingBytes });
  }

  /** Returns how much the disk of `path` would gain from freeing all deleted files outside the pool. */
  async deletedBytesOn(path: string): Promise<number> {
    return this.#isOnDisk(path) ? this.#deleted.measure((each) => this.#spaceOf(each) === "disk") : 0;
  }

  /** For disk pressure, which a shortage of inodes can cause too. */
  async reclaim(isRelieved: () => Promise<boolean>): Promise<void> {
    await this.#free("disk", { purpose: "the node's pods", isMet: isRelieved }, this.#options.directory);
  }

  #checkIn(delayMs: number): void {
    const { clock } = this.#options.world;
    if (this.#relief) this.#cancelCheck = clock.after(coalescedDelayMs(clock, delayMs), () => void this.#check());
  }

  /** Runs only while there is a writer to stop or something to free, and more often as the room shrinks. */
  async #check(): Promise<void> {
    let delayMs = upkeepMs;
    for (const space of spaces) {
      await this.#logFailure(this.#relieve(space));
      const reading = this.#readings.get(space);
      if (reading) delayMs = Math.min(delayMs, checkDelayMsOf(reading, reading.bytesPerMs));
    }
    this.#cancelCheck = undefined;
    // A volume that was admitted has no writer until it is set up.
    const isSettingUp = this.#options.world.clock.monotonicMs() - this.#admittedAtMs < 2 * upkeepMs;
    if (isSettingUp || this.#hasDeletedFiles || this.#options.writers().length > 0) this.#checkIn(delayMs);
  }

  async #relieve(space: Space): Promise<void> {
    const earlier = this.#readings.get(space);
    const reading = this.#read(space);
    const limitBytes = roomLimitOf(reading, reading.bytesPerMs);
    if (hasAmpleRoom(reading)) this.#relievedAt.delete(space);
    if (reading.roomBytes >= limitBytes) {
      this.#undecidedSinceMs.delete(space);
      return this.#measureAhead(space, reading, earlier?.roomBytes ?? Infinity);
    }
    if (!this.#isWorse(space, reading)) return;
    if ((await this.#stopWriter(space)) === "none" && this.#hasDeletedFiles) this.#freeInBackground(space, limitBytes);
  }

  /** Measures a volume again whenever a quarter of the room has gone, and in a pause, after which another writer may begin. */
  #measureAhead(space: Space, reading: Reading, lastRoomBytes: number): void {
    const { roomBytes, bytesPerMs } = reading;
    if (hasAmpleRoom(reading) && roomBytes > bytesPerMs * approachMs) return;
    const isPaused = lastRoomBytes - roomBytes < roomFloorOf(reading) / 32;
    const stepBytes = isPaused ? roomFloorOf(reading) / 4 : roomBytes / 3;
    for (const { path } of this.#writersIn(space)) {
      const earlierBytes = this.#meter.historyOf(path).at(-1)?.roomBytes[space] ?? Infinity;
      if (Math.abs(earlierBytes - roomBytes) > stepBytes) void this.#logFailure(this.#meter.measure(path));
    }
  }

  /** The pool grows at the cost of its disk, and a full disk keeps it from growing. */
  #writersIn(space: Space): readonly LocalVolumeWriter[] {
    const { writers, pool } = this.#options;
    const sharesDisk = this.#isOnDisk(pool.diskPath);
    return writers().filter(({ path }) => (sharesDisk || this.#spaceOf(path) === space) && !this.#stopped.has(path));
  }

  #isWorse(space: Space, room: DiskRoom): boolean {
    return room.roomBytes < (this.#relievedAt.get(space) ?? Infinity) - roomFloorOf(room) / 4;
  }

  #stopWriter(space: Space): Promise<"stopped" | "none" | "undecided"> {
    const { world, pool } = this.#options;
    return this.#stopping(async () => {
      const reading = this.#readings.get(space) ?? this.#read(space);
      if (!this.#isWorse(space, this.#roomOf(space))) return "none";
      const writers = this.#writersIn(space);
      const volumes = [...new Map(writers.map((each) => [each.path, each])).values()];
      const sinceMs = this.#undecidedSinceMs.getOrInsert(space, world.clock.monotonicMs());
      const isMeasured = (path: string) => (this.#meter.historyOf(path).at(-1)?.atMs ?? -Infinity) >= sinceMs;
      const isFast = reading.bytesPerMs * measureMs.slow > roomFloorOf(reading);
      const walks = Promise.all(volumes.map(({ path }) => this.#meter.measure(path)));
      await raceTimeout(world.clock, isFast ? measureMs.fast : measureMs.slow, { result: walks, late: [] });

      const resizedAtMs = space === "disk" ? pool.resizedAtMs : -Infinity;
      const loss = { space, stepBytes: roomFloorOf(reading) / 4, resizedAtMs };
      const furthest = findFurthestOverClaim(
        volumes.flatMap(({ path, claim, capacityBytes }) => {
          const history = this.#meter.historyOf(path);
          const usedBytes = history.at(-1)?.usedBytes;
          return usedBytes ? { path, claim, capacityBytes, usedBytes, share: shareOfLoss(history, loss) } : [];
        }),
      );
      // A volume that is still being measured may be the cause.
      if (furthest === undefined && !volumes.every(({ path }) => isMeasured(path))) return "undecided";

      if (furthest) {
        const message = explainStop(furthest);
        this.#stopped.set(furthest.path, { ...furthest, space });
        world.log.warn("stopping the pods of a volume that is over its claim", { claim: furthest.claim });
        const pods = writers.filter(({ path }) => path === furthest.path).map(({ pod }) => pod);
        const result = Promise.all(pods.map(async (pod) => this.#relief?.killPod(pod, message)));
        this.#options.events.node("Warning", "VolumeOverClaim", message);
        await raceTimeout(world.clock, killMsMax, { result, late: [] });
      }
      this.#undecidedSinceMs.delete(space);
      this.#readings.delete(space);
      this.#relievedAt.set(space, this.#read(space).roomBytes);
      return furthest ? "stopped" : "none";
    });
  }

  /** Deleting takes long, and another writer may have to be stopped meanwhile. */
  #freeInBackground(space: Space, wantedBytes: number): void {
    if (this.#isFreeing) return;
    this.#isFreeing = true;
    const purpose = space === "pool" ? "the replicated volumes" : "the node's pods and copies";
    const isMet = async () => this.#roomOf(space).roomBytes >= wantedBytes;
    void this.#logFailure(this.#free(space, { purpose, isMet })).then(() => (this.#isFreeing = false));
  }

  /** Takes first what costs no data, and then only what is on the disk of `diskPath`. */
  #free(space: Space, need: Omit<RoomNeed, "helps">, diskPath = this.#diskPathOf(space)): Promise<boolean> {
    const { pool } = this.#options;
    const helps = (path: string): boolean =>
      this.#isOnDisk(diskPath, this.#spaceOf(path)) &&
      (this.#spaceOf(path) === "disk" || space === "pool" || pool.canShrink);
    const isMet = async (freed: number): Promise<boolean> => {
      if (await need.isMet(freed)) return true;
      if (freed === 0) await this.#relief?.removeUnusedImages();
      if (space === "disk") await pool.shrinkNow();
      return need.isMet(freed);
    };
    return this.#freeing(async () => {
      for (let room = this.#roomOf(space); room.roomBytes < roomFloorOf(room); room = this.#roomOf(space))
        if ((await this.#stopWriter(space)) !== "undecided") break;
      return this.#deleted.free({ ...need, helps, isMet });
    });
  }

  async #upkeep(): Promise<void> {
    const { world, writers, pool } = this.#options;
    this.#hasDeletedFiles = (await this.#deleted.list()).length > 0;
    const current = new Map(writers().map((each) => [each.path, each]));
    this.#meter.keepOnly(new Set(current.keys()));
    for (const path of this.#sampledAtMs.keys()) if (!current.has(path)) this.#sampledAtMs.delete(path);
    if (current.size === 0 && !this.#hasDeletedFiles && this.#stopped.size === 0) return;
    if (this.#cancelCheck === undefined) this.#checkIn(0);

    for (const space of spaces) {
      const room = this.#roomOf(space);
      if (room.roomBytes < 0 && this.#hasDeletedFiles) this.#freeInBackground(space, 0);
      if (!hasAmpleRoom(room) && space === "disk") void pool.shrinkNow();
      if (room.roomBytes < roomLimitOf(room, Infinity)) continue;
      for (const { path, usage } of current.values().filter((each) => this.#spaceOf(each.path) === space)) {
        const atMs = world.clock.monotonicMs();
        if (atMs - (this.#sampledAtMs.get(path) ?? -Infinity) < sampleMs) continue;
        this.#sampledAtMs.set(path, atMs);
        void this.#logFailure(this.#sample(path, usage));
      }
    }
    await this.#release();
  }

  async #sample(path: string, usage: LocalVolumeWriter["usage"]): Promise<void> {
    await this.#meter.record(path, (await usage())?.usedBytes ?? 0);
  }

  /** A pod without a controller is not replaced, so no admission would notice that its claim has changed. */
  async #release(): Promise<void> {
    const { client, onRoom, world } = this.#options;
    for (const [path, volume] of this.#stopped) {
      const [namespace, name] = volume.claim.split("/") as [string, string];
      const isEnlarged = (): Promise<boolean> => {
        const result = client.get(resourceReferences.persistentVolumeClaims, { namespace, name }).then(
          ({ spec }) => !isOverClaim({ ...volume, capacityBytes: storageBytes(spec.resources?.requests) }),
          (error: unknown) => isReason(error, "NotFound"),
        );
        return raceTimeout(world.clock, upkeepMs, { result, late: false });
      };
      if (!hasAmpleRoom(this.#roomOf(volume.space)) && !(await isEnlarged())) continue;
      this.#stopped.delete(path);
      onRoom();
    }
  }

  #read(space: Space): Reading {
    const atMs = this.#options.world.clock.monotonicMs();
    const room = this.#roomOf(space);
    const last = this.#readings.get(space);
    const isResized = last !== undefined && this.#options.pool.resizedAtMs >= last.atMs && space === "disk";
    // The pool takes a gigabyte at once, and then nothing.
    const bytesPerMs = last ? fillRateOf(last, isResized ? last : room, atMs - last.atMs) : 0;
    const reading = { ...room, atMs, bytesPerMs };
    this.#readings.set(space, reading);
    return reading;
  }

  #roomOf(space: Space): DiskRoom {
    const { host, pool } = this.#options;
    const disk = host.storage.diskRoom(this.#diskPathOf("disk"));
    return space === "disk" ? disk : { ...disk, roomBytes: pool.measureSpareBytes() };
  }

  #spaceOf(path: string): Space {
    return isWithin(path, this.#options.pool.paths.root) ? "pool" : "disk";
  }

  #diskPathOf(space: Space): string {
    const { directory, pool } = this.#options;
    return space === "pool" ? pool.diskPath : `${directory}/${localDirectories.localVolumes}`;
  }

  /** The local volumes can have a disk of their own, and so can the pool. */
  #isOnDisk(path: string, of: Space = "disk"): boolean {
    const { storage } = this.#options.host;
    return storage.diskRoom(path).fileSystem === storage.diskRoom(this.#diskPathOf(of)).fileSystem;
  }

  async #logFailure(work: Promise<unknown>): Promise<void> {
    await work.catch((error: unknown) =>
      this.#options.world.log.warn("failed to check the space of local volumes", { error }),
    );
  }
}
