/** kubun's own records in the store, under `/kubun/`. */
import { isJsonObject } from "#lib/base/index.ts";
import { renameFields, type Renames } from "../rename.ts";
import { unconvertedField } from "../workers.ts";

const renamesByPrefix: readonly (readonly [prefix: string, renames: Renames])[] = [
  ["/kubun/nodes/", { wants: "requestedRole" }],
  ["/kubun/tokens/", { usesMax: "maxUses" }],
  ["/kubun/authorities/", { successions: "rotationProofs", "replacement.stepMs": "stepStartedMs" }],
  ["/kubun/certificates/", { "authorities.*.isSigning": "signing" }],
  ["/kubun/encryption/", { form: "writeConfiguration", "settled.form": "writeConfiguration" }],
  ["/kubun/probe/request", { "targets.*.reachedAt": "reachableAddress" }],
  ["/kubun/rotation/state", { phaseMs: "phaseStartedMs" }],
  ["/kubun/upgrade/current", { settleMs: "minHealthyMs" }],
  ["/kubun/upgrade/nodes/", { runs: "runningBinary", isTrial: "onProbation", wants: "desiredBinary" }],
];

export function convertClusterRecord(key: string, record: unknown): void {
  if (!isJsonObject(record)) return;
  for (const [prefix, renames] of renamesByPrefix) if (key.startsWith(prefix)) renameFields(record, renames);
  if (key === "/kubun/encryption/ring") record["format"] = 2;
  if (key.startsWith("/kubun/nodes/") && record["role"] === "worker") record[unconvertedField] = true;
}
