/** Measures the memory of an idle watch. */
import { inParallel } from "#lab/bench/in-parallel.ts";
import type { SystemUnderTest } from "../upstream/systems.ts";
import { ApiServerConnection } from "./connection.ts";
import { startControlPlane } from "./run.ts";
import { memoryMegabytes } from "../upstream/usage.ts";

const connections = 500;
const watchesPerConnection = 80;
/** The server collects garbage after a whole idle minute, which can end up to two minutes after the last request. */
const settleSeconds = 135;

/** Returns the kilobytes per watch. The connections, and one watch on each, are open before the first sample. */
export async function measureIdleWatches(system: SystemUnderTest): Promise<number> {
  const server = await startControlPlane(system);
  const all = Array.from({ length: connections }, () => new ApiServerConnection(server));
  let count = 0;
  const open = (index: number) =>
    new Promise<void>((resolve, reject) => {
      const path = `/api/v1/pods?watch=true&allowWatchBookmarks=true&fieldSelector=spec.nodeName%3Dnode-${count++}`;
      const ended = all[index % connections]!.watch({ path }, resolve, () => undefined);
      void ended.then(() => reject(new Error("the server rejected a watch")));
    });
  await inParallel(connections, 32, open);
  const before = await lowestMegabytes();
  await inParallel(connections * watchesPerConnection, 32, open);
  return (((await lowestMegabytes()) - before) * 1024) / (connections * watchesPerConnection);
}

async function lowestMegabytes(): Promise<number> {
  let lowest = Infinity;
  for (let second = 0; second < settleSeconds; second++, await Bun.sleep(1_000))
    lowest = Math.min(lowest, memoryMegabytes());
  return lowest;
}
