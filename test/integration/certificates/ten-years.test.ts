/** Simulates up to ten years in which all certificates expire many times, while node clocks are skewed and corrected. */
import { expect, test } from "bun:test";
import { isLongRun } from "../../support/long-run.ts";
import { CertificateCluster } from "./cluster.ts";

const dayMs = 86_400_000;
const yearMs = 365 * dayMs;
const years = isLongRun ? 10 : 3;
const stepMs = 20 * dayMs;

/** The first server's clock is wrong when it creates the cluster, because of a board without a battery or a typo. */
test.each([-56 * yearMs, 30 * yearMs])(
  "no node is locked out permanently (initial clock skew of %d ms)",
  async (offsetMs) => {
    const cluster = new CertificateCluster(Math.abs(offsetMs) / dayMs);
    const { random, clock } = cluster.world;
    const first = await cluster.addServer(offsetMs);
    first.offsetMs = 0;
    await first.check();
    await cluster.addServer();
    await cluster.addWorker();
    const endMs = clock.now() + years * yearMs;
    let wrongClocks = 0;
    while (clock.now() < endMs) {
      await cluster.world.advance(stepMs);
      const wrong = cluster.nodes.filter(() => random.float() < 0.1);
      for (const node of wrong) node.offsetMs = (random.float() - 0.5) * (random.float() < 0.5 ? 40 * yearMs : dayMs);
      for (const node of cluster.nodes) await node.check();
      if (wrong.length > 0) {
        wrongClocks += wrong.length;
        for (const node of wrong) node.offsetMs = 0;
        // The next check, within a minute.
        for (const node of cluster.nodes) await node.check();
      }
      const at = new Date(clock.now()).toISOString();
      expect({ at, failures: cluster.failures() }).toEqual({ at, failures: [] });
    }
    expect(wrongClocks).toBeGreaterThan(2 * years);
  },
);
