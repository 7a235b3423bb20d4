/**
 * Cluster-wide checks. Each node checks itself and its connectivity to its peers. This module collects and compares the
 * results.
 */
import pLimit from "p-limit";
import type { Client } from "#api/client/index.ts";
import { isReason } from "#api/index.ts";
import { callKubelet, type KubeletCaller } from "#api/kubelet/index.ts";
import type { CoreClusterState, ProblemCatalog } from "#api/problems/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import type { CheckResult } from "#app/index.ts";
import { withOptionalTimeout } from "#cli/connection/index.ts";
import type { Io } from "#cli/index.ts";
import type { MemberInfo } from "#cluster/membership/index.ts";
import { errorMessage, splitHostPort } from "#lib/base/index.ts";
import { nodeCheckRoute } from "../api/kubelet-routes.ts";
import { nodeClockSkewMsMax, checkResultOf } from "../app/checks/index.ts";
import { readClusterState } from "./cluster-state.ts";

/** `node` is absent for cluster-wide results. */
export type ClusterCheckResult = CheckResult & { readonly node?: string };

/** The node's clock minus the client's clock is `offsetMs`, plus or minus `errorMs`. */
export interface ClockReading {
  readonly node: string;
  readonly offsetMs: number;
  readonly errorMs: number;
}

const nodesAtOnce = 16;

/**
 * Throws if the nodes cannot be listed. Skips the per-node checks if there is no leader, because the API server cannot
 * proxy to nodes then.
 */
export async function checkCluster(
  client: Client,
  catalog: ProblemCatalog,
  { clock, signal }: Io,
): Promise<readonly ClusterCheckResult[]> {
  const keys = ["nodes", "members", "certificates"] as const;
  const { state, errors, isLeaderless } = await readClusterState(client, catalog, {
    keys,
    signal: withOptionalTimeout(signal, 5000),
  });
  if (state.nodes === undefined) throw errors.get("nodes");
  const members = (state.members ?? []) as readonly MemberInfo[];
  const ports = Object.fromEntries(
    members
      .filter(({ peerAddress }) => peerAddress)
      .map(({ name, peerAddress }): [string, string] => [name, splitHostPort(peerAddress).port ?? ""]),
  );
  const requests = pLimit(nodesAtOnce);
  const asked = isLeaderless ? [] : state.nodes;
  const answers = await Promise.all(
    asked.map(({ metadata }) => requests(() => askNode({ world: { clock }, client, signal }, metadata.name, ports))),
  );
  return [
    ...fromProblems(catalog, "store", state.members && { members }, "a leader reaches all members"),
    ...fromProblems(
      catalog,
      "nodes",
      { nodes: state.nodes },
      `${state.nodes.length} of ${state.nodes.length} are ready`,
    ),
    ...fromProblems(
      catalog,
      "certificates",
      state.certificates && { certificates: state.certificates },
      "none expires soon",
    ),
    ...checkVersionSkew(state.nodes),
    ...checkClockSkew(answers.flatMap(({ clock }) => clock ?? [])),
    ...answers.flatMap(({ findings }) => findings),
  ];
}

function fromProblems(
  catalog: ProblemCatalog,
  check: string,
  state: CoreClusterState | undefined,
  fine: string,
): readonly ClusterCheckResult[] {
  if (state === undefined) return [{ check, status: "skipped", message: "not available from the API server" }];
  const findings = catalog.find(state, { nowMs: Date.now() }).map((problem): ClusterCheckResult => {
    const { what, remedy } = catalog.explain(problem);
    const message = problem.detail ? `${what} ${problem.detail}` : what;
    return {
      check,
      status: problem.severity === "critical" ? "failed" : "warning",
      code: problem.code,
      message,
      remedy,
    };
  });
  return findings.length > 0 ? findings : [{ check, status: "ok", message: fine }];
}

async function askNode(caller: KubeletCaller, node: string, ports: Record<string, string>) {
  try {
    const sentMs = Date.now();
    const { startedMs, endedMs, findings } = await callKubelet(caller, node, nodeCheckRoute, ports);
    // NTP computes the offset in the same way (RFC 5905, section 8).
    const there = startedMs - sentMs;
    const back = endedMs - Date.now();
    const clock: ClockReading = { node, offsetMs: (there + back) / 2, errorMs: (there - back) / 2 };
    return { clock, findings: findings.map((each): ClusterCheckResult => ({ ...each, node })) };
  } catch (error) {
    const message = `the kubelet does not answer the API server: ${errorMessage(error)}`;
    const remedy = `Run "agent check --machine" on ${node}, and let the servers reach its kubelet port.`;
    const finding: CheckResult = isReason(error, "NotFound", "Forbidden")
      ? {
          check: "kubelet",
          status: "skipped",
          message: "the kubelet is too old to run checks, or you lack permission for nodes/proxy",
        }
      : checkResultOf("kubelet", { code: "PeerUnreachable", detail: message, remedy });
    return { findings: [{ ...finding, node }] };
  }
}

export function checkVersionSkew(nodes: readonly Node[]): readonly CheckResult[] {
  const groups = [...Map.groupBy(nodes, ({ status }) => status?.nodeInfo?.kubeletVersion ?? "unknown")];
  if (groups.length <= 1)
    return groups.map(([version]) => ({ check: "versions", status: "ok", message: `all nodes have ${version}` }));
  const list = groups.map(
    ([version, of]) => `${version} on ${of[0].metadata.name}${of.length > 1 ? ` and ${of.length - 1} more` : ""}`,
  );
  return [checkResultOf("versions", { code: "VersionSkew", detail: list.join(", ") })];
}

/** Skew at which logs from different nodes become hard to correlate. */
const clockDifferenceMsNoticed = 2000;

/** Reports only skew that request latency cannot explain. */
export function checkClockSkew(readings: readonly ClockReading[]): readonly CheckResult[] {
  if (readings.length < 2) return [];
  const ahead = readings.reduce((a, b) => (b.offsetMs - b.errorMs > a.offsetMs - a.errorMs ? b : a));
  const behind = readings.reduce((a, b) => (b.offsetMs + b.errorMs < a.offsetMs + a.errorMs ? b : a));
  const differenceMs = ahead.offsetMs - ahead.errorMs - (behind.offsetMs + behind.errorMs);
  if (differenceMs < clockDifferenceMsNoticed)
    return [{ check: "clocks", status: "ok", message: `in sync on ${readings.length} nodes` }];
  const detail = `the clock on ${ahead.node} is ${Math.round(differenceMs / 1000)} s ahead of ${behind.node}`;
  const code = differenceMs < nodeClockSkewMsMax ? "ClockNotSynchronized" : "ClockWrong";
  const remedy = 'Turn on NTP on all nodes, for example with "timedatectl set-ntp true".';
  return [checkResultOf("clocks", { code, detail, remedy })];
}
