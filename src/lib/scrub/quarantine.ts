/**
 * Keeps damaged files, and the reports of their repairs. Each entry has its own name, so the processes of a node share
 * the directory without a lock.
 *
 * ```
 * 20270103T062328Z-1a2b3c4d-ca.key.damaged
 * 20270103T062328Z-5e6f7a8b-ca.key.repair
 * replica-7/0000000000000001.log
 * ```
 */
import { copyFileSync, existsSync, linkSync, lstatSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import * as v from "valibot";
import { errorMessage, type World } from "#lib/base/index.ts";
import { makeDirectorySync, replaceFileSync } from "#lib/base/io.ts";
import { type Infer, tryDecodeJson } from "#lib/base/schema/index.ts";
import { type Repair, type RepairLog, repairSources } from "./repair.ts";

const reportSchema = v.object({
  /** RFC 3339. */
  time: v.string(),
  path: v.string(),
  damage: v.string(),
  source: v.picklist(repairSources),
});

const bytesMax = 256 * 2 ** 20;
const entriesMax = 100;
/** A file this small may be the last copy of a key, and dropping it would free nothing. */
const smallBytesMax = 64 * 1024;

type EntryType = "damaged" | "repair";

export class Quarantine implements RepairLog {
  readonly #world: World;
  readonly #directory: string;

  constructor(world: World, directory: string) {
    this.#world = world;
    this.#directory = directory;
  }

  /** Keeps only regular files. The oldest files make room for the newest. */
  quarantine(path: string): void {
    try {
      const info = lstatSync(path, { throwIfNoEntry: false });
      if (!info?.isFile()) return;
      if (info.size > bytesMax) throw new RangeError(`it is larger than ${bytesMax} bytes`);
      linkOrCopy(path, this.#allocate("damaged", path, info.size));
    } catch (error) {
      this.#world.log.warn("failed to quarantine a damaged file", { path, error });
    }
  }

  /**
   * Keeps the files of a store that is being replaced, instead of the previous store's. They are useless one by one, so
   * the budget does not apply. Call it again with the same `replacementId` after an interruption. A failure is reported,
   * but does not stop the replacement, because a quorum has the data.
   */
  keepReplica(replacementId: number, paths: readonly string[]): void {
    const directory = join(this.#directory, `replica-${replacementId}`);
    try {
      makeDirectorySync(directory);
      for (const name of readdirSync(this.#directory)) {
        if (name.startsWith("replica-") && name !== basename(directory))
          rmSync(join(this.#directory, name), { recursive: true });
      }
      for (const path of paths) {
        rmSync(join(directory, basename(path)), { force: true });
        linkOrCopy(path, join(directory, basename(path)));
      }
    } catch (error) {
      const damage = `replaced, but the old files could not be kept: ${errorMessage(error)}`;
      this.report({ path: dirname(paths[0] ?? directory), damage, source: "peer" });
    }
  }

  report(repair: Repair): void {
    const { clock, log } = this.#world;
    log.warn("repaired a damaged file", { ...repair });
    try {
      const text = JSON.stringify({ time: new Date(clock.now()).toISOString(), ...repair });
      replaceFileSync(this.#allocate("repair", repair.path, text.length), text);
    } catch (error) {
      log.warn("failed to record a repair", { path: repair.path, error });
    }
  }

  /** Returns the readable reports, oldest first. */
  reports(): readonly Infer<typeof reportSchema>[] {
    return this.#list("repair").flatMap((path) => tryDecodeJson(reportSchema, readFileSync(path)) ?? []);
  }

  /** Makes room for an entry, and returns its path. */
  #allocate(type: EntryType, original: string, sizeBytes: number): string {
    makeDirectorySync(this.#directory);
    let totalBytes = sizeBytes;
    for (const [index, path] of this.#list(type).toReversed().entries()) {
      const entryBytes = lstatSync(path, { throwIfNoEntry: false })?.size ?? 0;
      totalBytes += entryBytes;
      if ((totalBytes > bytesMax && entryBytes > smallBytesMax) || index + 1 >= entriesMax)
        rmSync(path, { force: true });
    }

    const { clock, random } = this.#world;
    const time = new Date(clock.now()).toISOString().replaceAll(/[-:]|\.\d+/g, "");
    return join(this.#directory, `${time}-${random.bytes(4).toHex()}-${basename(original).slice(0, 100)}.${type}`);
  }

  #list(type: EntryType): readonly string[] {
    const names = existsSync(this.#directory) ? readdirSync(this.#directory).toSorted() : [];
    return names.filter((name) => name.endsWith(`.${type}`)).map((name) => join(this.#directory, name));
  }
}

/** A hard link needs no space, and does not read the damaged blocks. */
function linkOrCopy(from: string, to: string): void {
  try {
    linkSync(from, to);
  } catch {
    copyFileSync(from, to);
  }
}
