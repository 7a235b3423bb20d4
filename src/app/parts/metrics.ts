/** Metrics of the store, of the event loops and of the process, added to those of the API server. */
import { readFileSync } from "node:fs";
import {
  formatProcessMetrics,
  type LagHistogram,
  lagBoundsSeconds,
  parseBootTimeMs,
  parseProcessUsage,
} from "#lib/base/index.ts";
import type { NodeCertificates } from "#store/cluster/index.ts";
import type { Member } from "#store/member/index.ts";
import { earliestEnd } from "../certificates/certificate-warnings.ts";

/** Metrics that etcd has, too, have the same names. */
export async function nodeMetrics(
  member: Member | undefined,
  apiLag: LagHistogram,
  restarts: ReadonlyMap<string, number>,
  certificates: readonly NodeCertificates[],
): Promise<string> {
  const consensusLag = await member?.consensusLag();
  const lines = [
    "# TYPE kubun_event_loop_lag_seconds histogram",
    ...lagLines("api", apiLag),
    ...(consensusLag === undefined ? [] : lagLines("consensus", consensusLag)),
    "# TYPE kubun_part_restarts_total counter",
    ...Array.from(restarts, ([part, count]) => `kubun_part_restarts_total{part="${part}"} ${count}`),
    ...certificateLines(certificates),
    ...(member === undefined ? [] : memberLines(member)),
  ];
  return `${lines.join("\n")}\n${processMetrics()}`;
}

function processMetrics(): string {
  const bootedAtMs = parseBootTimeMs(readFileSync("/proc/stat", "utf8"));
  return formatProcessMetrics(parseProcessUsage(readFileSync("/proc/self/stat", "utf8"), bootedAtMs));
}

/** For each node the certificate that ends first. */
function certificateLines(nodes: readonly NodeCertificates[]): readonly string[] {
  const end = "kubun_certificate_expiration_timestamp_seconds";
  const failed = "kubun_certificate_renewal_failed";
  return [
    `# TYPE ${end} gauge`,
    ...nodes.map(({ node, certificates }) => `${end}{node="${node}"} ${earliestEnd(certificates) / 1000}`),
    `# TYPE ${failed} gauge`,
    ...nodes.map(({ node, problem }) => `${failed}{node="${node}"} ${Number(problem !== undefined)}`),
  ];
}

function lagLines(thread: string, { buckets, count, sumSeconds }: LagHistogram): readonly string[] {
  const name = "kubun_event_loop_lag_seconds";
  const label = `thread="${thread}"`;
  return [
    ...lagBoundsSeconds.map((bound, i) => `${name}_bucket{${label},le="${bound}"} ${buckets[i]}`),
    `${name}_bucket{${label},le="+Inf"} ${count}`,
    `${name}_sum{${label}} ${sumSeconds}`,
    `${name}_count{${label}} ${count}`,
  ];
}

function memberLines(member: Member): readonly string[] {
  const status = member.status();
  const gauges: Readonly<Record<string, number>> = {
    etcd_server_has_leader: Number(status.leader !== 0),
    etcd_server_is_leader: Number(status.role === "leader"),
    etcd_server_proposals_committed_total: status.committedIndex,
    etcd_server_proposals_applied_total: status.appliedIndex,
    etcd_server_proposals_pending: status.pendingProposals,
    etcd_debugging_mvcc_keys_total: status.keyCount,
    etcd_debugging_mvcc_current_revision: status.revision,
    etcd_debugging_mvcc_compact_revision: status.compactRevision,
    kubun_raft_term: status.term,
    kubun_raft_recovering: Number(status.isRecovering),
    kubun_raft_lost_entries: status.lostEntries.get(status.memberId) ?? 0,
    kubun_log_bytes: status.logBytes,
    kubun_snapshot_bytes: status.snapshotBytes,
  };
  return Object.entries(gauges).flatMap(([name, value]) => [`# TYPE ${name} gauge`, `${name} ${value}`]);
}
