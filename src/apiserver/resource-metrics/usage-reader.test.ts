import { expect, test } from "bun:test";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { UsageReader } from "./usage-reader.ts";

/** Kubelets that always use half a core. Those whose names start with `dead` never respond. */
function reading() {
  const world = createFakeWorld();
  const { clock, log } = world;
  const asked: string[] = [];
  const reader = new UsageReader({
    clock,
    log,
    read(name, signal) {
      asked.push(name);
      if (name.startsWith("dead")) {
        return new Promise((_, reject) => signal.addEventListener("abort", () => reject(new Error("timeout"))));
      }
      const atMs = clock.now();
      const cpuSeconds = clock.monotonicMs() / 2000;
      return Promise.resolve(
        `node_cpu_usage_seconds_total ${cpuSeconds} ${atMs}\nnode_memory_working_set_bytes 1 ${atMs}\n`,
      );
    },
  });
  /** Returns what the client gets after `waitMs`, and the number of kubelet calls. */
  const ask = async (names: readonly string[], waitMs: number) => {
    asked.length = 0;
    const answer = reader.of(names);
    await world.advance(waitMs);
    const usages = [...(await answer)].map(([name, { node }]) => [name, node?.cpuCores.toFixed(3), node?.windowMs]);
    return { usages, asked: asked.length };
  };
  return { world, ask };
}

test("the first read scrapes the kubelet twice, a later read once, and an immediate repeat is cached", async () => {
  const { world, ask } = reading();
  expect(await ask(["a"], 1200)).toEqual({ usages: [["a", "0.500", 1200]], asked: 2 });
  expect(await ask(["a"], 0)).toEqual({ usages: [["a", "0.500", 1200]], asked: 0 });
  await world.advance(15_000);
  expect(await ask(["a", "a"], 0)).toEqual({ usages: [["a", "0.500", 15_000]], asked: 1 });
  await world.advance(600_000);
  expect(await ask(["a"], 1200)).toEqual({ usages: [["a", "0.500", 1200]], asked: 2 });
  expect(world.pendingTimers).toBe(0);
});

test("omits a kubelet that does not respond within a few seconds", async () => {
  const { ask } = reading();
  expect(await ask(["dead", "a"], 5000)).toEqual({ usages: [["a", "0.500", 1200]], asked: 3 });
});
