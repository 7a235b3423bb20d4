/** Scrubs a running node's small files and cluster snapshots, and reports the repairs that any of its processes made. */
import { existsSync } from "node:fs";
import type { ComponentProblem } from "#api/problems/index.ts";
import { errorMessage, repeat, shellQuoteIfNeeded, type World } from "#lib/base/index.ts";
import { repeatScrub } from "#lib/scrub/index.ts";
import { Quarantine } from "#lib/scrub/io.ts";
import { isS3 } from "#store/cluster-snapshot/index.ts";
import { defineHostComponent, startedComponent } from "../components/component.ts";
import type { DataPaths } from "../config/data-directory/paths.ts";
import { scrubSmallFiles } from "./small-files.ts";
import { verifySnapshotFiles } from "./snapshot-files.ts";

export const smallFilePeriodMs = 30_000;
/** A single repair may be chance, so its warning expires. A failing disk keeps renewing it. */
const repairWarningMs = 7 * 24 * 3_600_000;
const namedRepairsMax = 5;

export const scrub = defineHostComponent({
  name: "scrub",
  runsIn: "agent",
  onError: "restart",
  start({ world, config, paths }) {
    const scrubber = new Scrubber(world, paths, config.snapshotLocation);
    scrubber.scrubSmallFiles();
    const stack = new AsyncDisposableStack();
    stack.defer(() => scrubber.scrubSmallFiles());
    stack.defer(repeat(world.clock, smallFilePeriodMs, () => scrubber.scrubSmallFiles()));
    stack.defer(repeatScrub(world, (rest) => scrubber.scrubSnapshots(rest)));
    return startedComponent(scrubber, stack);
  },
  health: (scrubber) => scrubber.problems(),
});

export class Scrubber {
  readonly #world: World;
  readonly #paths: DataPaths;
  readonly #snapshotDirectories: readonly string[];
  readonly #damagedSnapshots = new Set<string>();
  #smallFileProblems: readonly ComponentProblem[] = [];

  constructor(world: World, paths: DataPaths, snapshotLocation = paths.backups) {
    this.#world = world;
    this.#paths = paths;
    this.#snapshotDirectories = [...new Set([snapshotLocation, paths.backups])].filter((each) => !isS3(each));
  }

  /** Scrubs without pauses, for `agent check`. `isComplete` is false if some snapshots were not read in time. */
  async scrubNow(timeMsMax: number) {
    this.scrubSmallFiles();
    const deadline = AbortSignal.timeout(timeMsMax);
    await this.scrubSnapshots(async () => deadline.throwIfAborted()).catch((error: unknown) => {
      if (!deadline.aborted) throw error;
    });
    return { problems: this.problems(), isComplete: !deadline.aborted };
  }

  scrubSmallFiles(): void {
    try {
      this.#smallFileProblems = scrubSmallFiles(this.#world, this.#paths);
    } catch (error) {
      this.#smallFileProblems = [{ code: "HealthUnknown", detail: errorMessage(error) }];
    }
  }

  async scrubSnapshots(rest: () => Promise<void>): Promise<void> {
    for (const directory of this.#snapshotDirectories) {
      for await (const { path, isIntact } of verifySnapshotFiles(directory, rest)) {
        if (isIntact) this.#damagedSnapshots.delete(path);
        else this.#damagedSnapshots.add(path);
      }
    }
  }

  problems(): readonly ComponentProblem[] {
    for (const path of this.#damagedSnapshots) if (!existsSync(path)) this.#damagedSnapshots.delete(path);
    const snapshots = Array.from(this.#damagedSnapshots, (path): ComponentProblem => ({
      code: "SnapshotDamaged",
      detail: `${path} does not match its checksum`,
      remedy: `On that node, take a new snapshot with "agent snapshot save", and then run "rm ${shellQuoteIfNeeded(path)}".`,
    }));
    return [...this.#smallFileProblems, ...snapshots, ...this.#repairWarning()];
  }

  #repairWarning(): readonly ComponentProblem[] {
    const { quarantine } = this.#paths;
    const recent = new Quarantine(this.#world, quarantine)
      .reports()
      .filter(({ time }) => Math.abs(this.#world.clock.now() - Date.parse(time)) < repairWarningMs);
    if (recent.length === 0) return [];

    const named = recent.slice(-namedRepairsMax).map(({ path, damage }) => `${path} (${damage})`);
    const more = recent.length > named.length ? ` and ${recent.length - named.length} more` : "";
    const remedy = `Check the disk with dmesg and smartctl. To clear this warning, run "rm -r ${shellQuoteIfNeeded(quarantine)}" on that node.`;
    return [{ code: "FilesRepaired", detail: `repaired ${named.join(", ")}${more}`, remedy }];
  }
}
