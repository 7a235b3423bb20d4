/** Scrubs the pool when it is due or btrfs counts an error, and keeps track of the subvolumes that have unreadable files. */
import { basename, dirname } from "node:path/posix";
import * as v from "valibot";
import pLimit from "p-limit";
import { equalJson, type World } from "#lib/base/index.ts";
import { type Infer, tryDecodeJson } from "#lib/base/schema/index.ts";
import type { KubeletHost } from "../host.ts";
import { isVolumeDirectoryName, localDirectories } from "./local-directories.ts";
import type { DamagedFile, PoolPaths } from "./storage-host.ts";

export interface PoolScrubberOptions {
  readonly world: World;
  readonly host: KubeletHost;
  readonly paths: PoolPaths;
  /** Without room for a scrub, the files are read instead. That does not check the second copy of the metadata. */
  readonly hasRoom: () => boolean;
  /** Called when `damage` has changed. */
  readonly onDamage?: () => void;
}

const recordSchema = v.object({
  dueAtMs: v.number(),
  /** The error count of btrfs after the last scrub. */
  errors: v.number(),
  /** By the subvolume's path in the pool. */
  damage: v.record(v.string(), v.array(v.object({ path: v.string(), offset: v.number() }))),
});
type ScrubRecord = Infer<typeof recordSchema>;

const dayMs = 24 * 3_600_000;
/** The pause between two scrubs is this multiple of their duration, within the limits. */
const period = { msMin: dayMs, msMax: 30 * dayMs, factor: 20 };
/** A pod that keeps reading a damaged file raises the error count all the time. */
const rest = { msMin: 60_000, factor: 10 };
const recheckMs = 30_000;
/** How often a scrub looks for the successor of a snapshot that was deleted before its turn. */
const listingsMax = 5;
/** The snapshots of replication, at `TREE/REPLICATION/DIRECTORY/GENERATION`. */
const snapshotTrees = ["sent", "received"];

export class PoolScrubber {
  readonly #options: PoolScrubberOptions;
  readonly #turn = pLimit(1);
  readonly #stopped = new AbortController();
  #record: ScrubRecord = { dueAtMs: Infinity, errors: Infinity, damage: {} };
  #saved: ScrubRecord | undefined;
  /** The subvolumes that were checked for the known damage. */
  #checked = new Set<string>();
  #recheckAtMs = 0;
  #restsUntilMs = 0;
  #isBusy = false;
  #background: AbortController | undefined;
  #next: Promise<void> | undefined;

  constructor(options: PoolScrubberOptions) {
    this.#options = options;
  }

  /** The unreadable files, by the path of their subvolume. */
  get damage(): ReadonlyMap<string, readonly DamagedFile[]> {
    const { root } = this.#options.paths;
    return new Map(Object.entries(this.#record.damage).map(([path, files]) => [`${root}/${path}`, files]));
  }

  /** A pool without a record is new, or has never been scrubbed. */
  async load(): Promise<void> {
    const { world, host } = this.#options;
    this.#saved = tryDecodeJson(recordSchema, await host.readFile(this.#recordPath).catch(() => undefined));
    this.#record = this.#saved ?? { dueAtMs: world.clock.now() + 10 * 60_000, errors: 0, damage: {} };
  }

  stop(): void {
    this.#stopped.abort();
  }

  /** Starts whatever is due. Call it every few seconds, with the error count of btrfs. */
  poll(errors: number): void {
    const { clock } = this.#options.world;
    const isRested = clock.monotonicMs() >= this.#restsUntilMs;
    const hasNewErrors = errors > this.#record.errors && isRested;
    if (hasNewErrors) this.#background?.abort();
    if (this.#isBusy || this.#next) return;
    // Someone may have reset the counters.
    if (errors < this.#record.errors) this.#record = { ...this.#record, errors };
    const leftMs = this.#record.dueAtMs - clock.now();
    const isDue = isRested && (leftMs <= 0 || leftMs > period.msMax);
    const hasDamage = Object.keys(this.#record.damage).length > 0;
    if (hasNewErrors || isDue) void this.#inBackground(() => this.#scrub(hasNewErrors ? "urgent" : "background"));
    else if (hasDamage) void this.#inBackground(() => this.#follow());
    else if (this.#saved === undefined && isRested) void this.#inBackground(() => this.#save());
  }

  /** Resolves after a scrub that has begun after the call. */
  scrub(): Promise<void> {
    this.#background?.abort();
    return (this.#next ??= Promise.resolve().then(() =>
      this.#turn(() => {
        this.#next = undefined;
        return this.#scrub("urgent");
      }),
    ));
  }

  /** Brings `damage` up to date with the subvolumes that were created or deleted since the scrub. */
  async follow(): Promise<void> {
    if (Object.keys(this.#record.damage).length === 0) return;
    this.#background?.abort();
    await this.#turn(() => this.#follow());
  }

  async #inBackground(work: () => Promise<void>): Promise<void> {
    const { clock, log } = this.#options.world;
    this.#isBusy = true;
    await this.#turn(work).catch((error: unknown) => {
      if (!this.#stopped.signal.aborted) log.warn("failed to check the pool for damage", { error });
      this.#restsUntilMs = Math.max(this.#restsUntilMs, clock.monotonicMs() + rest.msMin);
    });
    this.#isBusy = false;
  }

  async #scrub(pace: "background" | "urgent"): Promise<void> {
    const { world, host, paths } = this.#options;
    const startMs = world.clock.monotonicMs();
    const yielded = new AbortController();
    const signal = AbortSignal.any([this.#stopped.signal, yielded.signal]);
    try {
      const before = host.storage.poolState(paths).errors;
      this.#background = pace === "background" ? yielded : undefined;
      const isIntact = this.#options.hasRoom() && (await host.storage.scrubPool(paths, pace, signal));
      this.#background = undefined;
      const damage = isIntact ? {} : await this.#findAll();
      const durationMs = world.clock.monotonicMs() - startMs;
      const dueAtMs = world.clock.now() + Math.min(period.msMax, Math.max(period.msMin, period.factor * durationMs));
      // A scrub that finds damage raises the count itself.
      this.#record = { dueAtMs, errors: isIntact ? before : host.storage.poolState(paths).errors, damage };
      this.#restsUntilMs = isIntact && pace === "background" ? 0 : this.#restAfter(startMs);
      this.#checked.clear();
      if (Object.keys(damage).length > 0)
        world.log.error("found unreadable data in the pool", { subvolumes: Object.keys(damage).join() });
      await this.#save();
    } catch (error) {
      if (yielded.signal.aborted) return;
      this.#restsUntilMs = this.#restAfter(startMs);
      throw error;
    } finally {
      this.#background = undefined;
    }
  }

  #restAfter(startMs: number): number {
    const nowMs = this.#options.world.clock.monotonicMs();
    return nowMs + Math.max(rest.msMin, rest.factor * (nowMs - startMs));
  }

  async #findAll(): Promise<ScrubRecord["damage"]> {
    const damage: Record<string, readonly DamagedFile[]> = {};
    for (const parent of await this.#parents()) {
      const seen = new Set<string>();
      for (let listings = 0, isComplete = false; !isComplete && listings < listingsMax; listings++) {
        isComplete = true;
        for (const subvolume of (await this.#list(parent)).filter((each) => !seen.has(each))) {
          seen.add(subvolume);
          const files = await this.#find(subvolume);
          if (files === undefined) isComplete = false;
          else if (files.length > 0) damage[subvolume] = files;
        }
      }
    }
    return damage;
  }

  /**
   * A snapshot shares the damaged blocks of its source, and so does a copy that was received as a difference. So the
   * known files are read in each new subvolume that may descend from a damaged one, and now and then where they were found.
   */
  async #follow(): Promise<void> {
    const { world, host, paths } = this.#options;
    const known = this.#record.damage;
    const isRecheckDue = world.clock.monotonicMs() >= this.#recheckAtMs;
    if (isRecheckDue) this.#recheckAtMs = world.clock.monotonicMs() + recheckMs;
    const present = (await Promise.all((await this.#parents()).map((parent) => this.#list(parent)))).flat();
    const damage: Record<string, readonly DamagedFile[]> = {};
    let hasRead = false;
    for (const subvolume of present) {
      const isCurrent = this.#checked.has(subvolume) && !(isRecheckDue && known[subvolume]);
      const suspects = isCurrent ? [] : suspectsFor(subvolume, known);
      hasRead ||= suspects.length > 0;
      const files = suspects.length > 0 ? await this.#find(subvolume, suspects) : known[subvolume];
      // Its successor is not in the listing, so the next call starts over.
      if (files === undefined && suspects.length > 0) return;
      if (files?.length) damage[subvolume] = files;
    }

    // A file that is gone may only have been renamed, or have more damage further on.
    const pathsOf = (all: ScrubRecord["damage"]) =>
      new Set(Object.values(all).flatMap((files) => files.map(({ path }) => path)));
    const isAnyGone = !pathsOf(known).isSubsetOf(pathsOf(damage));
    const errors = hasRead ? host.storage.poolState(paths).errors : this.#record.errors;
    this.#record = { dueAtMs: isAnyGone ? world.clock.now() : this.#record.dueAtMs, errors, damage };
    this.#checked = new Set(present);
    await this.#save();
  }

  #find(subvolume: string, suspects?: readonly DamagedFile[]): Promise<readonly DamagedFile[] | undefined> {
    const { host, paths } = this.#options;
    return host.storage.findDamage(paths, { subvolume: `${paths.root}/${subvolume}`, suspects }, this.#stopped.signal);
  }

  /** Returns the directories that contain subvolumes, relative to the pool. */
  async #parents(): Promise<readonly string[]> {
    const below = async (parents: readonly string[]) =>
      (await Promise.all(parents.map((each) => this.#list(each)))).flat();
    return [...(await below(await below(snapshotTrees))), ...Object.values(localDirectories)];
  }

  async #list(parent: string): Promise<readonly string[]> {
    const { host, paths } = this.#options;
    return (await host.list(`${paths.root}/${parent}`))
      .filter(isVolumeDirectoryName)
      .map((name) => `${parent}/${name}`);
  }

  async #save(): Promise<void> {
    const record = this.#record;
    if (equalJson(record, this.#saved)) return;
    if (!equalJson(record.damage, this.#saved?.damage ?? {})) this.#options.onDamage?.();
    await this.#options.host.writeFile(this.#recordPath, JSON.stringify(record), 0o600);
    this.#saved = record;
  }

  get #recordPath(): string {
    return `${this.#options.paths.root}/.scrub.json`;
  }
}

/** A failover and a clone give a volume's files a new name, so any damage may be in a new volume or snapshot. */
function suspectsFor(subvolume: string, known: ScrubRecord["damage"]): readonly DamagedFile[] {
  const isReplica = (path: string) => snapshotTrees.includes(path.split("/")[0]!);
  const volumeOf = (path: string) => basename(isReplica(path) ? dirname(path) : path);
  const related = Object.entries(known).filter(
    ([path]) => !isReplica(subvolume) || volumeOf(path) === volumeOf(subvolume),
  );
  return [
    ...new Map(related.flatMap(([, files]) => files).map((file) => [`${file.offset} ${file.path}`, file])).values(),
  ];
}
