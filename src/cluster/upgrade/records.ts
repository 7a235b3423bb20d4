/** An upgrade's records in the store: one that the leader advances, and one report per node. */
import * as v from "valibot";
import { type Infer } from "#lib/base/schema/index.ts";
import { decodeRecord, encodeRecord } from "#store/cluster/index.ts";
import type { Storage } from "#store/mvcc/index.ts";

export const upgradeStoreKey = "/kubun/upgrade/current";
/** Node reports, keyed by node name. */
export const upgradeReportRange = { key: "/kubun/upgrade/nodes/", rangeEnd: "/kubun/upgrade/nodes0" } as const;

const binarySchema = v.object({
  /** Go's name for the architecture: `amd64` or `arm64`. */
  architecture: v.string(),
  /** Hex-encoded. */
  sha256: v.string(),
  sizeBytes: v.number(),
});
export type Binary = Infer<typeof binarySchema>;

/** Which binary: the one that a node ran when the upgrade began, or the one being installed. */
export const binarySlotSchema = v.picklist(["old", "new"]);
export type BinarySlot = Infer<typeof binarySlotSchema>;

const upgradeRequestSchema = v.object({
  binaries: v.array(binarySchema),
  /** Nodes to skip, whose health is ignored. */
  without: v.array(v.string()),
  /** Time allowed for a node to become healthy on another binary. */
  timeoutMs: v.number(),
  /**
   * How long the whole cluster must stay healthy after a node has restarted, before that node installs the binary
   * permanently.
   */
  minHealthyMs: v.number(),
});
export type UpgradeRequest = Infer<typeof upgradeRequestSchema>;

/**
 *     preparing ──► upgrading ──► succeeded
 *         │             │
 *         │             └──► rollingBack ──► rolledBack
 *         └─────────────┴─────────┴────────► failed
 */
const phaseSchema = v.picklist(["preparing", "upgrading", "rollingBack", "succeeded", "rolledBack", "failed"]);
export type UpgradePhase = Infer<typeof phaseSchema>;

const upgradeSchema = v.object({
  ...upgradeRequestSchema.entries,
  id: v.string(),
  user: v.string(),
  /** RFC 3339. */
  started: v.string(),
  phase: phaseSchema,
  /**
   * The only node that may restart now. The node first runs the binary on probation, supervised by the previous binary
   * (`try`), and then installs it permanently.
   */
  step: v.optional(v.object({ node: v.string(), action: v.picklist(["try", "keep"]) })),
  /** The latest restart, in Unix milliseconds. It outlasts its step, because a Node's status lags behind its report. */
  restart: v.optional(v.object({ node: v.string(), startMs: v.number() })),
  /** What the upgrade is waiting for, or how it ended. */
  message: v.string(),
  /** Why the upgrade is being rolled back. */
  cause: v.optional(v.string()),
  /** The nodes that the rollback has given up on. */
  lost: v.optional(v.array(v.string())),
});
export type Upgrade = Infer<typeof upgradeSchema>;

export const nodeUpgradeReportSchema = v.object({
  id: v.string(),
  /** The running binary's version, for display only. */
  version: v.string(),
  /** `both` means that the node already ran the new binary before the upgrade. */
  runningBinary: v.picklist(["old", "new", "both"]),
  /** Whether the running binary is on probation: it is not installed yet, and the previous binary supervises it. */
  onProbation: v.boolean(),
  /** Whether the node has the new binary and has verified that it can run it. */
  isPrepared: v.boolean(),
  /** Echoes `desiredBinary` from the last instruction that the node has seen. */
  desiredBinary: binarySlotSchema,
  /** Why the node cannot prepare, or cannot run the wanted binary. */
  problem: v.optional(v.string()),
});
export type NodeUpgradeReport = Infer<typeof nodeUpgradeReportSchema>;

/** What a node is told to do while an upgrade is in progress. */
export const upgradeInstructionSchema = v.object({
  id: v.string(),
  binaries: v.array(binarySchema),
  desiredBinary: binarySlotSchema,
  action: v.picklist(["wait", "try", "keep"]),
  /** Probation timeout, after which the binary is stopped. */
  probationTimeoutMs: v.number(),
  /** Delay before the node polls again. */
  pollIntervalMs: v.number(),
});
export type UpgradeInstruction = Infer<typeof upgradeInstructionSchema>;

export const isUpgradeInProgress = (upgrade: Upgrade | undefined): upgrade is Upgrade =>
  upgrade !== undefined && ["preparing", "upgrading", "rollingBack"].includes(upgrade.phase);

export const desiredBinarySlot = ({ phase }: Upgrade): BinarySlot => (phase === "rollingBack" ? "old" : "new");

export interface StoredUpgrade {
  /** The latest upgrade, which may have finished. Undefined if there has never been one. */
  readonly upgrade: Upgrade | undefined;
  /** 0 if there is no upgrade. */
  readonly modRevision: number;
}

/** With `serializable`, only this replica is read. */
export async function readUpgrade(storage: Storage, serializable = false): Promise<StoredUpgrade> {
  const [kv] = (await storage.range({ key: upgradeStoreKey, serializable })).kvs;
  return { upgrade: kv && decodeRecord(upgradeSchema, kv), modRevision: kv?.modRevision ?? 0 };
}

/** Returns a transaction that fails if the record has changed since it was read. */
export const replaceUpgrade = ({ modRevision }: StoredUpgrade, next: Upgrade) =>
  ({
    compare: [{ key: upgradeStoreKey, target: "modRevision", result: "=", value: modRevision }],
    success: [{ type: "put", key: upgradeStoreKey, value: encodeRecord(next) }],
    failure: [],
  }) as const;

/** Returns the reports for the upgrade `id` by node name. */
export async function readUpgradeReports(
  storage: Storage,
  id: string,
): Promise<ReadonlyMap<string, NodeUpgradeReport>> {
  const { kvs } = await storage.range(upgradeReportRange);
  const all = kvs.map(
    (kv) => [kv.key.slice(upgradeReportRange.key.length), decodeRecord(nodeUpgradeReportSchema, kv)] as const,
  );
  return new Map(all.filter(([, report]) => report.id === id));
}

/** A file does not have the checksum of its `Binary`. */
export class ChecksumError extends Error {
  override readonly name = "ChecksumError";
}
