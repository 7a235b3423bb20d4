/** Three servers in network namespaces. This process is a client on the segment of the first two, and the router to the third. */
import { Segment, type SegmentMachine } from "#lab/chaos/segment.ts";
import { Cluster } from "#test/support/cluster.ts";
import { buildImage } from "./pods.ts";

export interface RoutedNode {
  readonly machine: SegmentMachine;
  readonly agent: Cluster;
}

/** Each node has the image `kubun.local/agent`. */
export async function startRoutedCluster(): Promise<{ readonly nodes: readonly RoutedNode[] } & AsyncDisposable> {
  await using stack = new AsyncDisposableStack();
  const { machines } = stack.use(new Segment(3, { behindRouter: 3 }));
  const nodes = machines.map((machine) => {
    const agent = stack.use(new Cluster(["--node-name", machine.name], { bind: "0.0.0.0", wrap: machine.inside }));
    return { machine, agent };
  });
  const [first, ...others] = nodes;
  await first!.agent.start();
  const token = (await first!.agent.cli(["token", "create", "--uses", "2"])).stdout.trim();
  for (const { agent } of others) await agent.join(first!.machine.address, token);
  for (const { agent } of nodes) await buildImage(agent);
  const parts = stack.move();
  return { nodes, [Symbol.asyncDispose]: () => parts.disposeAsync() };
}
