/** The history of a run in one packed file, so that it can be checked again: revisions, operations and watches. */
import { PackedFormat } from "#lib/pack/index.ts";
import type { StorageEvent } from "#store/mvcc/index.ts";
import {
  checkOperations,
  checkWatch,
  type Operation,
  StoreModel,
  InvariantViolation,
  type WatchRecord,
} from "#lab/sim/index.ts";
import { chaosKeyPrefix } from "./store-clients.ts";

interface HistoryFile {
  /** The list begins with revision 2. */
  readonly revisions: readonly { readonly atMs: number; readonly events: readonly StorageEvent[] }[];
  readonly operations: readonly Operation[];
  readonly watches: readonly WatchRecord[];
}

const format = new PackedFormat<HistoryFile>("history of a chaos run", 2);

export function packHistory(
  operations: readonly Operation[],
  watches: readonly WatchRecord[],
  model: StoreModel,
): Uint8Array {
  const revisions: HistoryFile["revisions"][number][] = [];
  for (let revision = 2; revision <= model.last; revision++) {
    revisions.push({ atMs: model.firstMs(revision), events: model.events(revision) });
  }
  return format.pack({ revisions, operations, watches });
}

/** Returns the violations. Throws PackError if the file is not a history of this version. */
export function checkHistory(bytes: Uint8Array): readonly string[] {
  const { revisions, operations, watches } = format.unpack(bytes);
  const model = new StoreModel();
  for (const [i, { atMs, events }] of revisions.entries()) model.applied("the file", i + 2, events, atMs);
  return historyViolationsOf(operations, watches, model);
}

export function historyViolationsOf(
  operations: readonly Operation[],
  watches: readonly WatchRecord[],
  model: StoreModel,
): readonly string[] {
  const checks = [
    () => checkOperations(operations, model, (key) => key.startsWith(chaosKeyPrefix)),
    ...watches.map((watch) => () => checkWatch(watch, model)),
  ];
  return checks.flatMap((check) => {
    try {
      check();
      return [];
    } catch (error) {
      if (!(error instanceof InvariantViolation)) throw error;
      return [error.message];
    }
  });
}
