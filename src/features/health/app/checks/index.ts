/**
 * Runs the checks of `agent check` on one machine, either in the command itself or in the kubelet on behalf of its
 * node.
 */
import { request } from "node:https";
import type { Node } from "#api/types/core.v1.ts";
import {
  type CheckOutcome,
  type CheckResult,
  checkResultOf,
  checkPassed,
  runChecks,
  checkSkipped,
} from "#app/checks/index.ts";
import { dataPaths, type NodeConfig, peerAddress } from "#app/config/index.ts";
import { type NodeFile, readNodeFile } from "#app/config/io.ts";
import { previewNodeFile } from "#app/conversion/io.ts";
import { callAdminSocket } from "#app/index.ts";
import { neighborsOf } from "#node/network/index.ts";
import { checkImages } from "./images.ts";
import { machineChecks } from "./machine.ts";
import { checkEndpoints, type Endpoint, kubeletEndpointsOf } from "./peers.ts";

export { checkResultOf } from "#app/checks/index.ts";

/**
 * Checks the machine, before a start or while a node is running. `peer` is the `HOST[:PORT]` that it will join through.
 */
export async function checkMachine(
  given: NodeConfig,
  { peer, testsContainer = true }: { readonly peer?: string | undefined; readonly testsContainer?: boolean } = {},
): Promise<readonly CheckResult[]> {
  const { dataDirectory } = given;
  const file = previewNodeFile(dataPaths(dataDirectory));
  const join = peer === undefined ? undefined : { peer: peerAddress(peer, "--join"), token: "" };
  const config = { ...given, ...file?.cluster.settings, ...(join && { join }) };
  const status = file && callAdminSocket({ dataDirectory, signal: AbortSignal.timeout(5000) }, "status");
  const node = (await status?.then(() => "running" as const).catch(() => "stopped" as const)) ?? "new";
  const servers = join ? [{ ...join.peer, name: join.peer.address, purpose: "API server" }] : apiServersOf(file);
  const checks = {
    ...machineChecks,
    peers: () => checkEndpoints(servers),
    clocks: () => (join ? compareClock(join.peer) : []),
  };
  return runChecks(checks, { config, node, testsContainer });
}

/** Verifies all images of the node that runs on this data directory, however long it takes. */
export async function checkAllImages(dataDirectory: string): Promise<readonly CheckResult[]> {
  return (await checkImages(dataDirectory)).map((outcome) => checkResultOf("images", outcome));
}

function apiServersOf(file: NodeFile | undefined): readonly Endpoint[] {
  const others = file?.cluster.servers.filter(({ name }) => name !== file.nodeName) ?? [];
  return others.map(({ name, address, port }) => ({ name, address, port, purpose: "API server" }));
}

/**
 * Compares the clock with the peer's `Date` header. No secret is sent and nothing else is trusted, so the certificate
 * is not verified.
 */
function compareClock({ address, port }: { readonly address: string; readonly port: number }): Promise<CheckOutcome> {
  const options = {
    host: address,
    port,
    path: "/version",
    rejectUnauthorized: false,
    signal: AbortSignal.timeout(3000),
  };
  return new Promise((resolve, reject) => {
    const sent = request({ ...options, agent: false }, (response) => {
      const differenceMs = Math.abs(Date.now() - Date.parse(response.resume().headers.date ?? ""));
      const message = `the clocks on this machine and ${address} differ by ${Math.floor(differenceMs / 1000)} s`;
      if (Number.isNaN(differenceMs)) resolve(checkSkipped(`${address} did not report its time`));
      else
        resolve(
          differenceMs < nodeClockSkewMsMax
            ? checkPassed(message)
            : { code: "ClockWrong", detail: message, remedy: "Enable NTP on both machines." },
        );
    });
    sent.on("error", reject).end();
  });
}

/**
 * In a larger cluster, each node checks only this many nodes that follow it in name order, so every node is checked
 * equally often.
 */
const neighboursMax = 16;

/**
 * `query` holds the servers' replication ports as `NAME=PORT`. All addresses come from the cluster's own records, so a
 * caller cannot make the node probe other machines.
 */
export async function checkRunningNode(of: {
  readonly config: NodeConfig;
  readonly nodes: Iterable<Node>;
  readonly query: URLSearchParams;
  /** Returns the route to a kubelet, which may be a tunnel. */
  readonly reachNode: (kubelet: Endpoint & { readonly nodeName: string }) => Promise<Endpoint>;
  /** Tests pod connectivity. Undefined on a node without a pod network. */
  readonly probe: { readonly check: () => Promise<readonly CheckResult[]> } | undefined;
}) {
  const { config, query, probe } = of;
  const startedMs = Date.now();
  const file = readNodeFile(dataPaths(config.dataDirectory).node);
  const apiServers = apiServersOf(file);
  const replication = (file?.cluster.role === "server" ? apiServers : [])
    .map((server) => ({ ...server, port: Number(query.get(server.name)), purpose: "replication" }))
    .filter(({ port }) => Number.isInteger(port) && port > 0 && port < 65_536);
  const kubelets = await Promise.all(
    neighborsOf(config.nodeName, [...of.nodes].flatMap(kubeletEndpointsOf), neighboursMax).map(async (kubelet) => {
      const via = await of.reachNode({ ...kubelet, nodeName: kubelet.name }).catch(() => undefined);
      return { ...kubelet, via };
    }),
  );
  const findings = await Promise.all([
    runChecks(machineChecks, {
      config: { ...config, role: file?.cluster.role === "worker" ? "worker" : "auto" },
      node: "running",
    }),
    runChecks({ peers: checkEndpoints }, [...apiServers, ...replication, ...kubelets]),
    probe?.check() ?? [],
  ]);
  return { startedMs, endedMs: Date.now(), findings: findings.flat() };
}

/** With a larger clock difference, nodes reject each other's new certificates and tokens. */
export const nodeClockSkewMsMax = 60_000;
