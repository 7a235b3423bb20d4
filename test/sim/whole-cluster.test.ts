import { expect, test } from "bun:test";
import { simulationComposition } from "#cmd/library/composition.ts";
import { simulateCluster } from "#lab/cluster-sim/index.ts";
import { nodePlatform } from "#lab/library/io.ts";

test("a whole cluster survives its faults, and one seed gives one trace", async () => {
  const run = async () => {
    const lines: string[] = [];
    await simulateCluster(nodePlatform, simulationComposition, {
      seed: 2,
      seconds: 40,
      trace: (atMs, text) => lines.push(`${atMs} ${text}`),
    });
    return lines;
  };
  const first = await run();
  expect(first.join()).toMatch(/loses power|is cut off/);
  expect(await run()).toEqual(first);
});
