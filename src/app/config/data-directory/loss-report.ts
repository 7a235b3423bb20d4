/**
 * Records evidence that the store has lost acknowledged writes.
 *
 * ```
 * lost-writes/report.json       the losses; `agent status` reports them while this file exists
 * lost-writes/accepted.json     the report after `agent recover --accept-loss`
 * lost-writes/history-<n>.db    the history file, which contains the lost object versions
 * ```
 *
 * Accepted evidence is kept until the next loss.
 */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import * as v from "valibot";
import { renameDurablySync, replaceFileSync } from "#lib/base/io.ts";
import { type Infer, tryDecodeJson } from "#lib/base/schema/index.ts";
import { removeTreeDurablySync } from "#lib/linux/io.ts";
import type { DataPaths } from "./paths.ts";

const dataLossRecordSchema = v.object({
  /** When the loss was noticed, in RFC 3339. */
  time: v.string(),
  /** The store started at this revision. */
  revision: v.number(),
  /** The store had reached at least this revision before. */
  acknowledgedRevision: v.number(),
  /** The objects whose changes were lost, such as `configmaps/default/a`. Known only from the history. */
  objects: v.array(v.string()),
});
export type DataLossRecord = Infer<typeof dataLossRecordSchema>;

/** Maximum number of objects listed per loss. */
export const lostObjectsMax = 1_000;

export const dataLossReportPath = ({ lostWrites }: DataPaths): string => join(lostWrites, "report.json");
const acceptedPath = ({ lostWrites }: DataPaths): string => join(lostWrites, "accepted.json");

/** Returns undefined if there is no report, and an empty list for a damaged one. */
export const readDataLosses = (paths: DataPaths): readonly DataLossRecord[] | undefined =>
  existsSync(dataLossReportPath(paths))
    ? (tryDecodeJson(v.array(dataLossRecordSchema), readFileSync(dataLossReportPath(paths))) ?? [])
    : undefined;

/** Adds the loss to the report. Two records of the same loss are merged. */
export function recordDataLoss(paths: DataPaths, loss: DataLossRecord): void {
  const earlier = readDataLosses(paths);
  if (earlier === undefined) removeTreeDurablySync(paths.lostWrites);
  const same = earlier?.find(({ revision }) => revision === loss.revision);
  const merged: DataLossRecord = {
    ...loss,
    acknowledgedRevision: Math.max(loss.acknowledgedRevision, same?.acknowledgedRevision ?? 0),
    objects: [...new Set([...(same?.objects ?? []), ...loss.objects])],
  };
  const losses = [...(earlier ?? []).filter((each) => each !== same), merged];
  replaceFileSync(dataLossReportPath(paths), `${JSON.stringify(losses, undefined, 2)}\n`);
}

/** Clears the problem, even while the agent is running. Returns the losses, or undefined if there was no report. */
export function acceptDataLosses(paths: DataPaths): readonly DataLossRecord[] | undefined {
  const losses = readDataLosses(paths);
  if (losses !== undefined) renameDurablySync(dataLossReportPath(paths), acceptedPath(paths));
  return losses;
}
