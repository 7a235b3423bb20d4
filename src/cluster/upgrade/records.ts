/** An upgrade in the store: one record that the leader moves on, and one report of each node. */
import { decodeRecord, encodeRecord } from "#store/cluster/index.ts";
import type { Storage } from "#store/mvcc/index.ts";

export const upgradeKey = "/kubun/upgrade/current";
/** The reports of nodes, by name. */
export const reportRange = { key: "/kubun/upgrade/nodes/", rangeEnd: "/kubun/upgrade/nodes0" } as const;

export interface Binary {
  /** The name is Go's: `amd64`, `arm64`. */
  readonly architecture: string;
  /** The checksum is in hexadecimal. */
  readonly sha256: string;
  readonly sizeBytes: number;
}

/** `Side` is the program that a node ran when the upgrade began, or the one that the upgrade brings. */
export type Side = "old" | "new";

export interface UpgradeRequest {
  readonly binaries: readonly Binary[];
  /** `without` lists the nodes that are left out, and whose health does not count. */
  readonly without: readonly string[];
  /** `timeoutMs` is the time in which a node must become healthy on another program. */
  readonly timeoutMs: number;
  /** `settleMs` says how long the whole cluster must then stay healthy before the node keeps the program. */
  readonly settleMs: number;
}

/**
 *     preparing ──► upgrading ──► succeeded
 *         │             │
 *         │             └──► rollingBack ──► rolledBack
 *         └─────────────┴─────────┴────────► failed
 */
export type Phase = "preparing" | "upgrading" | "rollingBack" | "succeeded" | "rolledBack" | "failed";

export interface Upgrade extends UpgradeRequest {
  readonly id: string;
  readonly user: string;
  /** `started` is a time in the format of RFC 3339. */
  readonly started: string;
  readonly phase: Phase;
  /** `step` is the one node that may restart now. It first tries the program, then keeps it. */
  readonly step?: { readonly node: string; readonly action: "try" | "keep" } | undefined;
  /** `message` says what the upgrade waits for, or how it has ended. */
  readonly message: string;
  /** `cause` says why it is rolled back. */
  readonly cause?: string;
  /** `lost` lists the nodes that the rollback has given up. */
  readonly lost?: readonly string[];
}

export interface NodeReport {
  readonly id: string;
  /** The version of the running program is only shown to people. */
  readonly version: string;
  /** `both` means that the node ran the new program before the upgrade. */
  readonly runs: Side | "both";
  /** The program is not installed yet; the former one watches it. */
  readonly isTrial: boolean;
  /** The node has the new program, and has found that it can use it. */
  readonly isPrepared: boolean;
  /** `wants` repeats the field of the last instruction that the node has seen. */
  readonly wants: Side;
  /** `problem` says why the node cannot prepare, or cannot run what is wanted. */
  readonly problem?: string | undefined;
}

/** `Instruction` is what a node gets while an upgrade is under way. */
export interface Instruction {
  readonly id: string;
  readonly binaries: readonly Binary[];
  readonly wants: Side;
  readonly action: "wait" | "try" | "keep";
  /** After this time, a program on trial is stopped. */
  readonly trialMs: number;
  /** The node asks again after this time. */
  readonly againMs: number;
}

export const isUnderWay = (upgrade: Upgrade | undefined): upgrade is Upgrade =>
  upgrade !== undefined && ["preparing", "upgrading", "rollingBack"].includes(upgrade.phase);

export const wantedSide = ({ phase }: Upgrade): Side => (phase === "rollingBack" ? "old" : "new");

export interface StoredUpgrade {
  /** `upgrade` is the latest one, which may have ended. It is undefined if there never was one. */
  readonly upgrade: Upgrade | undefined;
  /** `modRevision` is 0 without an upgrade. */
  readonly modRevision: number;
}

/** With `serializable`, only this replica is read. */
export async function readUpgrade(storage: Storage, serializable = false): Promise<StoredUpgrade> {
  const [kv] = (await storage.range({ key: upgradeKey, serializable })).kvs;
  return { upgrade: kv && decodeRecord<Upgrade>(kv), modRevision: kv?.modRevision ?? 0 };
}

/** Returns a transaction that fails if the record has changed since it was read. */
export const replaceUpgrade = ({ modRevision }: StoredUpgrade, next: Upgrade) =>
  ({
    compare: [{ key: upgradeKey, target: "modRevision", result: "=", value: modRevision }],
    success: [{ type: "put", key: upgradeKey, value: encodeRecord(next) }],
    failure: [],
  }) as const;

/** The reports about the upgrade `id`, by the name of the node. */
export async function readReports(storage: Storage, id: string): Promise<ReadonlyMap<string, NodeReport>> {
  const { kvs } = await storage.range(reportRange);
  const all = kvs.map((kv) => [kv.key.slice(reportRange.key.length), decodeRecord<NodeReport>(kv)] as const);
  return new Map(all.filter(([, report]) => report.id === id));
}

/** A file does not have the checksum of its `Binary`. */
export class ChecksumError extends Error {
  override readonly name = "ChecksumError";
}
