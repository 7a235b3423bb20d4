/** Store, event loop and process metrics, which are appended to the API server's. */
import { earliestNotAfterMs } from "#cluster/certificates/index.ts";
import { formatLabels, type HistogramData, Registry } from "#lib/metrics/index.ts";
import type { NodeCertificates } from "#store/cluster/index.ts";
import type { Member } from "#store/member/index.ts";
import type { NodeConfig } from "../../config/node-config.ts";
import { formatMemoryMetrics } from "../../subprocesses/memory-metrics.ts";
import { processMetrics } from "../../subprocesses/process-metrics.host.ts";
import { storeBytesMax } from "../store/store.ts";
import type { NodeStore } from "../store/node-store.ts";

export async function nodeMetrics(
  { member }: NodeStore,
  apiLag: HistogramData,
  restarts: ReadonlyMap<string, number>,
  certificates: readonly NodeCertificates[],
): Promise<string> {
  const registry = new Registry();
  const lag = registry.histogram<HistogramData>(
    "kubun_event_loop_lag_seconds",
    "Event loop lag of a thread in seconds",
  );
  lag.series.set(formatLabels({ thread: "api" }), apiLag);
  const consensusLag = await member?.consensusLag();
  if (consensusLag !== undefined) lag.series.set(formatLabels({ thread: "consensus" }), consensusLag);
  const restarted = registry.counter("kubun_component_restarts_total", "Number of component restarts after a failure");
  for (const [component, count] of restarts) restarted.set(count, formatLabels({ component }));
  collectCertificates(registry, certificates);
  return registry.format() + processMetrics() + formatMemoryMetrics();
}

/** Uses etcd's metric names where they exist. Empty with an external etcd, which has its own metrics. */
export async function storeMetrics({ member, syncTimes, peerTraffic }: NodeStore, config: NodeConfig): Promise<string> {
  if (member === undefined || syncTimes === undefined) return "";
  const registry = new Registry();
  collectMember(registry, member);
  registry
    .gauge("etcd_server_quota_backend_bytes", "Store size limit (--store-quota) in bytes")
    .set(storeBytesMax(config));
  registry
    .histogram<HistogramData>("etcd_disk_wal_fsync_duration_seconds", "Latency of Raft log fsyncs in seconds")
    .series.set("", syncTimes.histogram());
  const traffic = await peerTraffic?.();
  if (traffic !== undefined) {
    registry.counter("etcd_network_peer_sent_bytes_total", "Total bytes sent to other members").set(traffic.sentBytes);
    registry
      .counter("etcd_network_peer_received_bytes_total", "Total bytes received from other members")
      .set(traffic.receivedBytes);
  }
  return registry.format();
}

function collectCertificates(registry: Registry, nodes: readonly NodeCertificates[]): void {
  const ends = registry.gauge(
    "kubun_certificate_expiration_timestamp_seconds",
    "Earliest expiry time of the node's certificates, in Unix seconds",
  );
  const failures = registry.gauge("kubun_certificate_renewal_failed", "1 if the node cannot renew its certificates");
  for (const { node, certificates, problem } of nodes) {
    const labels = formatLabels({ node });
    ends.set(earliestNotAfterMs(certificates) / 1000, labels);
    failures.set(Number(problem !== undefined), labels);
  }
}

function collectMember(registry: Registry, member: Member): void {
  const status = member.status();
  const gauge = (name: string, help: string, value: number) => registry.gauge(name, help).set(value);
  const counter = (name: string, help: string, value: number) => registry.counter(name, help).set(value);
  gauge("etcd_server_has_leader", "1 if this member knows a leader", Number(status.leader !== 0));
  gauge("etcd_server_is_leader", "1 if this member is the leader", Number(status.role === "leader"));
  counter("etcd_server_leader_changes_seen_total", "Number of leader changes seen", status.leaderChanges);
  gauge(
    "etcd_mvcc_db_total_size_in_bytes",
    "Size of the current values, which counts against the quota",
    status.valueBytes,
  );
  counter("etcd_server_proposals_committed_total", "Number of committed log entries", status.committedIndex);
  counter("etcd_server_proposals_applied_total", "Number of applied log entries", status.appliedIndex);
  gauge("etcd_server_proposals_pending", "Number of pending proposals", status.pendingProposals);
  gauge("etcd_debugging_mvcc_keys_total", "Keys in the store", status.keyCount);
  gauge("etcd_debugging_mvcc_current_revision", "Newest revision of the store", status.revision);
  gauge("etcd_debugging_mvcc_compact_revision", "Revision of the last compaction", status.compactRevision);
  gauge("kubun_raft_term", "Raft term of this member", status.term);
  gauge("kubun_raft_recovering", "1 while this member recovers from a damaged log", Number(status.isRecovering));
  gauge(
    "kubun_raft_lost_entries",
    "Number of log entries that this member has lost",
    status.lostEntries.get(status.memberId) ?? 0,
  );
  gauge("kubun_store_value_bytes", "Size of the newest values of all keys", status.valueBytes);
  gauge(
    "kubun_store_history_bytes",
    "Size of the values that were written since the last compaction",
    status.historyBytes,
  );
  gauge("kubun_raft_log_bytes", "Size of the Raft log", status.logBytes);
  gauge("kubun_raft_snapshot_bytes", "Size of the latest Raft snapshot", status.snapshotBytes);
}
