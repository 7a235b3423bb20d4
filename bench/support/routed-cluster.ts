/**
 * Starts nodes in network namespaces. This process is a client on their segment.
 */
import { readFileSync, rmSync } from "node:fs";
import { NetworkSegment, type SegmentMachine } from "#lab/chaos/segment.ts";
import { lastLine, mustRun } from "#scripts/run.ts";
import { Cluster } from "#test/support/cluster.ts";

export interface RoutedNode {
  readonly machine: SegmentMachine;
  readonly agent: Cluster;
  /** The name of the node's block device, such as `loop0`, if it has one. */
  readonly device: string | undefined;
}

export type RoutedCluster = { readonly nodes: readonly RoutedNode[] } & AsyncDisposable;

export interface RoutedClusterOptions {
  readonly servers: number;
  readonly workers?: number;
  /** Puts each node's data directory on a dedicated ext4 block device. */
  readonly hasOwnDisks?: boolean;
}

/** Starts a cluster. Servers come first in `nodes`, and the first server is the leader. */
export async function startRoutedNodes({
  servers,
  workers = 0,
  hasOwnDisks,
}: RoutedClusterOptions): Promise<RoutedCluster> {
  await using stack = new AsyncDisposableStack();
  const { machines } = stack.use(new NetworkSegment(servers + workers));
  const nodes: RoutedNode[] = [];
  for (const machine of machines) {
    const agent = new Cluster(["--node-name", machine.name], { bind: "0.0.0.0", wrap: machine.inside });
    nodes.push({ machine, agent, device: hasOwnDisks ? await mountDisk(agent) : undefined });
    stack.defer(() => (hasOwnDisks ? removeWithDisk(agent) : agent[Symbol.asyncDispose]()));
  }
  const first = nodes[0]!;
  await first.agent.start();
  for (const [index, { agent }] of nodes.entries().drop(1)) {
    const { stdout } = await first.agent.cli(["token", "create", "--role", index < servers ? "server" : "worker"]);
    await agent.join(first.machine.address, stdout.trim());
  }
  const parts = stack.move();
  return { nodes, [Symbol.asyncDispose]: () => parts.disposeAsync() };
}

export const sectorBytes = 512;

/** Returns the bytes that have been written to a block device, such as `loop0`. */
export const writtenBytes = (device: string): number =>
  sectorBytes * Number(readFileSync(`/sys/block/${device}/stat`, "utf8").trim().split(/\s+/)[6]);

/** Puts the data directory on a new ext4 block device, and returns the device's name. */
export const mountDisk = ({ dataDirectory }: Cluster): Promise<string> =>
  mountExt4(`${dataDirectory}.ext4`, dataDirectory);

export const ext4BlockBytes = 4096;

/** Creates a file system in the file `image`, mounts it, and returns the name of its block device. */
export async function mountExt4(image: string, mountPoint: string): Promise<string> {
  // Disable lazy initialization, or the kernel would write inode tables in the background for minutes.
  await mustRun([
    "mkfs.ext4",
    "-q",
    `-b${ext4BlockBytes}`,
    "-E",
    "lazy_itable_init=0,lazy_journal_init=0",
    image,
    "2G",
  ]);
  await mustRun(["mount", "-o", "loop", image, mountPoint]);
  return lastLine(await mustRun(["findmnt", "--noheadings", "--output", "SOURCE", mountPoint])).replace("/dev/", "");
}

export async function removeWithDisk(agent: Cluster): Promise<void> {
  const { dataDirectory } = agent;
  await agent.stop();
  await agent.cli(["reset", "--yes", "--data-dir", dataDirectory]);
  await mustRun(["umount", dataDirectory]);
  for (const path of [`${dataDirectory}.ext4`, dataDirectory]) rmSync(path, { recursive: true });
}
