/** A node's upgrade state in `<data-dir>/upgrade`. Both the old and the new binary read and write it. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import * as v from "valibot";
import { formatVersions } from "#lib/base/index.ts";
import { replaceFileSync } from "#lib/base/io.ts";
import { decodeVersionedJson, type Infer } from "#lib/base/schema/index.ts";
import { type BinarySlot, binarySlotSchema } from "./records.ts";

const upgradeStateSchema = v.object({
  id: v.string(),
  /** Path of the installed binary, which the upgrade replaces. */
  binaryPath: v.string(),
  /** The checksums are equal if the node needs no upgrade, or if there is no new binary for it. */
  sha256: v.object({ old: v.string(), new: v.string() }),
  isPrepared: v.boolean(),
  /**
   * Why the node cannot run the old or the new binary. A failure is recorded here in advance, before each test run
   * (probation). If the binary crashes the machine, the failure is already on disk and the binary is not tried again.
   */
  problems: v.object({ old: v.optional(v.string()), new: v.optional(v.string()) }),
  /** The most recent probation. `path` is next to `binaryPath`. */
  probation: v.optional(v.object({ side: binarySlotSchema, path: v.string(), timeMs: v.number() })),
});
export type UpgradeState = Infer<typeof upgradeStateSchema>;

const upgradeStateFileSchema = v.object({ ...upgradeStateSchema.entries, format: v.number() });

/** Uploaded binaries wait in this directory. When their upgrade starts, they move to a directory named after its ID. */
export const uploadDirectory = (directory: string): string => join(directory, "uploads");

export const upgradeStatePath = (directory: string): string => join(directory, "state.json");

export const hasUpgradeState = (directory: string): boolean => existsSync(upgradeStatePath(directory));

export function readUpgradeState(directory: string): UpgradeState | undefined {
  const path = upgradeStatePath(directory);
  if (!existsSync(path)) return undefined;
  const { format: _format, ...state } = decodeVersionedJson(
    "upgradeState",
    upgradeStateFileSchema,
    readFileSync(path),
    path,
  );
  return state;
}

export function writeUpgradeState(directory: string, state: UpgradeState): void {
  replaceFileSync(
    upgradeStatePath(directory),
    JSON.stringify({ format: formatVersions.upgradeState.writes, ...state }),
  );
}

export const withUpgradeProblem = (state: UpgradeState, side: BinarySlot, problem: string): UpgradeState => ({
  ...state,
  problems: { ...state.problems, [side]: problem },
});
