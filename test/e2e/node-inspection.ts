/** Reads what a node has created in the kernel and on disk, and sends API requests without kubectl. */
import { once } from "node:events";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "node:tls";
import { parseYamlDocuments } from "#api/index.ts";
import { RouteSocket } from "#lib/netlink/index.ts";
import { eventually } from "../support/eventually.ts";
import type { Cluster } from "../support/cluster.ts";

// Responses have any type.
// eslint-disable-next-line @typescript-eslint/no-explicit-any
export type UntypedJson = any;

export interface AdminApiResponse {
  /** 0 if there was no response, in which case the outcome is unknown. */
  readonly code: number;
  readonly body: UntypedJson;
}

/**
 * Sends one request as the administrator, on a new connection. Never throws. `url` overrides the kubeconfig's server.
 */
export async function ask(cluster: Endpoint, method: string, path: string, body?: unknown): Promise<AdminApiResponse> {
  const { url, tls } = credentials(cluster);
  const isPatch = method === "PATCH";
  try {
    const response = await fetch(url + path, {
      method,
      tls,
      keepalive: false,
      signal: AbortSignal.timeout(20_000),
      headers: { connection: "close", "content-type": isPatch ? "application/merge-patch+json" : "application/json" },
      ...(body === undefined ? {} : { body: JSON.stringify(body) }),
    } as RequestInit);
    return { code: response.status, body: await response.json() };
  } catch {
    return { code: 0, body: undefined };
  }
}

/**
 * Opens a watch and discards its events. Uses a dedicated socket that `signal` closes, because an aborted `fetch` keeps
 * its connection open for an unknown time.
 */
export async function watch(cluster: Cluster, path: string, signal: AbortSignal): Promise<void> {
  const { url, tls } = credentials(cluster);
  const { hostname: host, port } = new URL(url);
  const socket = connect({ ...tls, host, port: Number(port) });
  signal.addEventListener("abort", () => socket.destroy(), { once: true });
  socket.write(`GET ${path}?watch=1 HTTP/1.1\r\nHost: ${host}\r\n\r\n`);
  const [head] = (await once(socket, "data")) as [Buffer];
  if (!head.toString().startsWith("HTTP/1.1 200")) throw new Error(`watch ${path}: ${head.toString()}`);
  socket.resume();
}

export async function list(cluster: Cluster, path: string): Promise<UntypedJson[]> {
  const { code, body } = await ask(cluster, "GET", path);
  if (code !== 200) throw new Error(`GET ${path}: ${code} ${body?.message}`);
  return body.items as UntypedJson[];
}

export const pods = "/api/v1/namespaces/default/pods";

type Endpoint = Pick<Cluster, "kubeconfig"> & { readonly url?: string };

function credentials({ kubeconfig, url }: Endpoint) {
  const [config] = parseYamlDocuments(readFileSync(kubeconfig, "utf8")) as UntypedJson[];
  const text = (base64: string) => Buffer.from(base64, "base64").toString();
  const [{ cluster }] = config.clusters;
  const [{ user }] = config.users;
  const ca = text(cluster["certificate-authority-data"]);
  const tls = { ca, cert: text(user["client-certificate-data"]), key: text(user["client-key-data"]) };
  return { url: url ?? (cluster.server as string), tls };
}

export interface Process {
  readonly pid: number;
  readonly parent: number;
  readonly command: string;
}

export function processes(): readonly Process[] {
  return readdirSync("/proc").flatMap((name) => {
    if (!/^\d+$/.test(name)) return [];
    try {
      const command = readFileSync(`/proc/${name}/cmdline`, "utf8").replaceAll("\0", " ").trim();
      const parent = Number(/^PPid:\s+(\d+)/m.exec(readFileSync(`/proc/${name}/status`, "utf8"))?.[1]);
      return command === "" ? [] : [{ pid: Number(name), parent, command }];
    } catch {
      return [];
    }
  });
}

/** There is at most one shim. It exits a few seconds after the last pod. */
export const shims = ({ dataDirectory }: Cluster): readonly Process[] =>
  processes().filter(({ command }) => command.includes(` shim ${dataDirectory}/`));

/** Returns the pause processes, one for each pod without a shared PID namespace. */
export const pauses = ({ dataDirectory }: Cluster): readonly Process[] =>
  processes().filter(({ command }) => command.startsWith(`/pause ${dataDirectory}/`));

/** Returns the parent processes of running containers. */
export const monitors = ({ dataDirectory }: Cluster): readonly Process[] =>
  processes().filter(({ command }) => command.startsWith(`kubun-monitor ${dataDirectory}/`));

export function descendants(pid: number): readonly Process[] {
  const all = processes();
  const found = all.filter((each) => each.parent === pid);
  for (const each of found) found.push(...all.filter(({ parent }) => parent === each.pid));
  return found;
}

/** Counts of the processes, devices, rules and files that a node has created on its host. */
export interface HostResourceCounts {
  readonly pauses: number;
  readonly monitors: number;
  readonly devices: number;
  readonly sandboxes: number;
  readonly containers: number;
  readonly addresses: number;
  readonly sockets: number;
  readonly mounts: number;
  /** For the named pods. */
  readonly cgroups: readonly string[];
}

export function traces(cluster: Cluster, podUids: Iterable<string>): HostResourceCounts {
  const data = cluster.dataDirectory;
  const entries = (path: string) => (existsSync(path) ? readdirSync(path) : []);
  const wanted = new Set(Array.from(podUids, (uid) => `pod${uid}`));
  const own = runDirectory(cluster);
  return {
    pauses: pauses(cluster).length,
    monitors: monitors(cluster).length,
    devices: podDevices().length,
    sandboxes: entries(join(data, "runtime/sandboxes")).length,
    containers: entries(join(data, "runtime/containers")).length,
    addresses: entries(join(data, "network/addresses")).filter((name) => !name.endsWith(".mirror")).length,
    sockets: own === undefined ? 0 : entries(own).filter((name) => name.endsWith(".sock")).length,
    mounts: readFileSync("/proc/self/mounts", "utf8")
      .split("\n")
      .filter((line) => line.includes(data) || (own !== undefined && line.includes(own))).length,
    cgroups: [...new Set(cgroupNames().filter((name) => wanted.has(name)))].sort(),
  };
}

/** Returns the pod network devices in this network namespace. */
export function podDevices(): readonly string[] {
  using route = new RouteSocket();
  return route.links().flatMap(({ name }) => (/^kub[0-9a-f]+$/.test(name) ? [name] : []));
}

function runDirectory({ dataDirectory }: Cluster): string | undefined {
  const hash = new Bun.CryptoHasher("sha256").update(join(dataDirectory, "runtime")).digest("hex").slice(0, 12);
  return existsSync(`/run/kubun/${hash}`) ? `/run/kubun/${hash}` : undefined;
}

function cgroupNames(): readonly string[] {
  const roots = ["/sys/fs/cgroup", ...readdirSync("/sys/fs/cgroup").map((name) => join("/sys/fs/cgroup", name))];
  const directories = roots.flatMap((root) =>
    ["", "besteffort", "burstable"].map((qos) => join(root, "kubepods", qos)),
  );
  return directories.filter((path) => existsSync(path)).flatMap((path) => readdirSync(path));
}

/** Returns the UIDs of all pods mentioned in Events, including deleted pods. */
export async function podUidsEver(cluster: Cluster): Promise<ReadonlySet<string>> {
  const events = await list(cluster, "/api/v1/events");
  return new Set(events.filter((each) => each.involvedObject.kind === "Pod").map((each) => each.involvedObject.uid));
}

/** Waits until every pod that should run is ready and no pod is terminating. */
export async function settled(cluster: Cluster, timeoutMs = 90_000): Promise<readonly UntypedJson[]> {
  return eventually(
    "all pods are ready and none is going",
    async () => {
      const all = await list(cluster, "/api/v1/pods");
      const isReady = (pod: UntypedJson) =>
        pod.metadata.deletionTimestamp === undefined &&
        pod.status.conditions?.some((each: UntypedJson) => each.type === "Ready" && each.status === "True");
      const deployments = await list(cluster, "/apis/apps/v1/deployments");
      const isComplete = ({ metadata, spec, status }: UntypedJson) =>
        status?.observedGeneration === metadata.generation &&
        (status.replicas ?? 0) === spec.replicas &&
        (status.readyReplicas ?? 0) === spec.replicas &&
        (status.updatedReplicas ?? 0) === spec.replicas;
      const unsettled = [...all.filter((pod) => !isReady(pod)), ...deployments.filter((each) => !isComplete(each))];
      if (unsettled.length === 0) return all;
      const lines = unsettled.map(({ metadata: { name, deletionTimestamp }, status }) =>
        JSON.stringify({ name, deletionTimestamp, status }),
      );
      throw new Error(
        `${lines.slice(0, 5).join("\n")}\nThe agent's output ends with:\n${cluster.output.slice(-2_000)}`,
      );
    },
    timeoutMs,
  );
}

/** Returns the agent's file descriptor, thread and memory usage. */
export function agentCosts({ agent }: Cluster): {
  readonly fds: number;
  readonly threads: number;
  readonly rssMb: number;
} {
  const status = readFileSync(`/proc/${agent!.pid}/status`, "utf8");
  return {
    fds: readdirSync(`/proc/${agent!.pid}/fd`).length,
    threads: Number(/^Threads:\s+(\d+)/m.exec(status)?.[1]),
    rssMb: Number(/^VmRSS:\s+(\d+)/m.exec(status)?.[1]) / 1024,
  };
}
