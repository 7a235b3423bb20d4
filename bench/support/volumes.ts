/** Helpers for benchmarks of local volumes and snapshots on the compiled binary. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { Container, Event, Volume } from "#api/types/core.v1.ts";
import type { NetworkSegment } from "#lab/chaos/segment.ts";
import { Cluster } from "#test/support/cluster.ts";
import { eventually } from "#test/support/eventually.ts";

/**
 * Returns a function that runs `agent` against the cluster with an object on stdin, and rejects if the command fails.
 */
export const agentRunnerOf =
  (cluster: Cluster) =>
  async (words: readonly string[], input?: object): Promise<string> => {
    const { code, stdout, stderr } = await cluster.cli(words, input && { stdin: JSON.stringify(input) });
    if (code !== 0) throw new Error(`agent ${words.join(" ")}: code ${code}\n${stdout}${stderr}`);
    return stdout;
  };

/** Returns a StatefulSet whose pod mounts the PVC `data-NAME-0` at /data. */
export function statefulSetWith(name: string, container: Partial<Container>, volumes: readonly Volume[] = []): object {
  const volumeMounts = [{ name: "data", mountPath: "/data" }, ...(container.volumeMounts ?? [])];
  const labels = { app: name };
  const claim = { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "10Gi" } } };
  return {
    apiVersion: "apps/v1",
    kind: "StatefulSet",
    metadata: { name },
    spec: {
      selector: { matchLabels: labels },
      template: { metadata: { labels }, spec: { volumes, containers: [{ ...container, name, volumeMounts }] } },
      volumeClaimTemplates: [{ metadata: { name: "data" }, spec: claim }],
    },
  };
}

/** Waits for a claim's directory and returns its path. Node `mN` is `nodes[N - 1]`, and the first is a server. */
export function waitForVolumePath(nodes: readonly Cluster[], claim: string): Promise<string> {
  const find = async () => {
    const listed: Record<string, string>[] = JSON.parse(
      await agentRunnerOf(nodes[0]!)(["volume", "list", "-o", "json"]),
    );
    const volume = listed.find((each) => each["claim"] === `default/${claim}` && each["state"] === "Present");
    return (
      volume &&
      join(nodes[Number(volume["node"]!.slice(1)) - 1]!.dataDirectory, "kubelet/volumes", volume["directory"]!)
    );
  };
  return eventually(`the volume of ${claim} exists`, find, 120_000, 200);
}

/** Creates a VolumeSnapshot, and waits until it is ready to use. */
export async function takeSnapshot(cluster: Cluster, claim: string, name: string): Promise<void> {
  const agent = agentRunnerOf(cluster);
  const spec = { source: { persistentVolumeClaimName: claim } };
  await agent(["apply", "-f", "-"], {
    apiVersion: "snapshot.storage.k8s.io/v1",
    kind: "VolumeSnapshot",
    metadata: { name },
    spec,
  });
  await agent(["wait", "--for=jsonpath={.status.readyToUse}=true", "--timeout=5m", `volumesnapshot/${name}`]);
}

/** Returns the freeze durations reported in Events. Kubelets report only some freezes if there are many. */
export async function readFreezeDurationsMs(cluster: Cluster): Promise<readonly number[]> {
  const read = async () => {
    const { items } = JSON.parse(await agentRunnerOf(cluster)(["get", "events", "-o", "json"])) as { items: Event[] };
    const lengths = items.flatMap(({ reason, message }) =>
      reason === "Frozen" ? [Number(/(\d+) ms/.exec(message!)![1])] : [],
    );
    return lengths.length > 0 && lengths;
  };
  return eventually("a freeze is reported", read);
}

/** Starts a server on the first machine and workers on the others. Disposing `stack` stops them. */
export async function startNodes(
  { machines }: NetworkSegment,
  stack: AsyncDisposableStack,
): Promise<readonly Cluster[]> {
  const nodes = machines.map(({ name, inside }) =>
    stack.use(new Cluster(["--node-name", name, "--log-level", "warn"], { bind: "0.0.0.0", wrap: inside })),
  );
  await nodes[0]!.start();
  const token = (await agentRunnerOf(nodes[0]!)(["token", "create", "--role", "worker"])).trim();
  for (const node of nodes.slice(1)) await node.join(machines[0]!.address, token);
  return nodes;
}

/** Returns how much the agents' anonymous memory rises during `work`, including all subprocesses except restic. */
export async function extraMegabytesDuring(nodes: readonly Cluster[], work: () => Promise<void>): Promise<number> {
  const measure = () => nodes.map((node) => kilobytesOf(node.agent!.pid) / 1024);
  const resting = measure();
  let extra = 0;
  const sample = () => (extra = Math.max(extra, ...measure().map((now, index) => now - resting[index]!)));
  const sampling = setInterval(sample, 200);
  await work().finally(() => clearInterval(sampling));
  return extra;
}

function kilobytesOf(pid: number | string): number {
  try {
    const status = readFileSync(`/proc/${pid}/status`, "utf8");
    if (/^Name:\s+restic$/m.test(status)) return 0;
    const tasks = readdirSync(`/proc/${pid}/task`);
    const children = tasks.flatMap((task) => readFileSync(`/proc/${pid}/task/${task}/children`, "utf8").split(" "));
    const own = Number(/^RssAnon:\s+(\d+)/m.exec(status)?.[1] ?? 0);
    return children.filter(Boolean).reduce((sum, child) => sum + kilobytesOf(child), own);
  } catch {
    // The process has exited.
    return 0;
  }
}
