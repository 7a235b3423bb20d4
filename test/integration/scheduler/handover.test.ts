/** A scheduler stops while its bindings are in flight, and another one takes over. */
import { expect, test } from "bun:test";
import { findCondition } from "#api/index.ts";
import { createSystemWorld } from "#lib/base/io.ts";
import { resourceReferences as resources } from "#api/client/index.ts";
import { startScheduler } from "#control/scheduler/index.ts";
import { addNode, newNode, newPod, startCluster } from "../controllers/cluster.ts";

test("every pod is bound once, and no node is over-committed", async () => {
  await using cluster = await startCluster({ scheduler: true });
  const { client, pods } = cluster;
  for (const name of ["n1", "n2", "n3"]) await addNode(cluster, newNode(name));
  const placements = new Map<string, Set<string>>();
  pods.subscribe(({ object: { metadata, spec } }) => {
    if (spec?.nodeName) placements.set(metadata.name, (placements.get(metadata.name) ?? new Set()).add(spec.nodeName));
  });
  const containers = [{ name: "c", image: "example.test/app:1", resources: { requests: { cpu: "900m" } } }];
  const names = Array.from({ length: 30 }, (_, at) => `p${at}`);
  const created = names.map((name) => client.create(resources.pods, newPod(name, { containers })));
  await cluster.until(() => placements.size > 0);
  await cluster.scheduler!.stop();
  await Promise.all(created);
  const next = startScheduler({ client, world: createSystemWorld({ level: "error" }) });
  try {
    await cluster.until(() => {
      const waiting = [...pods.list()].filter(
        ({ status }) => findCondition(status?.conditions, "PodScheduled")?.status === "False",
      );
      return placements.size === 12 && waiting.length === 18;
    });
    const perNode = Map.groupBy(
      [...placements.values()].flatMap((each) => [...each]),
      (name) => name,
    );
    expect([...perNode].map(([name, bound]) => [name, bound.length]).sort()).toEqual([
      ["n1", 4],
      ["n2", 4],
      ["n3", 4],
    ]);
    expect([...placements.values()].every((each) => each.size === 1)).toBe(true);
  } finally {
    await next.stop();
  }
});
