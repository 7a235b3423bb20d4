import { expect, test } from "bun:test";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import type { Agent } from "./agent.ts";
import { ChaosMonitor, type ChaosMonitorOptions } from "./observer.ts";
import { countFailuresBeforeFaults, faultImpactOf } from "./status-accuracy.ts";

test("the request totals equal the failures before and during faults, without the application's startup", async () => {
  const world = createFakeWorld();
  const application: ChaosMonitorOptions["application"] = {
    tryRound: async () => [{ kind: "DNS" }, { kind: "Service", error: "refused" }],
    pods: async () => ({ ready: [], lacksReplicas: false, isComplete: true }),
  };
  const agents = [{ hasPower: false, machine: { address: "10.0.0.1" } } as Agent];
  using monitor = new ChaosMonitor({ world, agents, application, statusCommand: () => [] });
  const fault = { name: "kill", what: "", fromMs: 2_000, toMs: 3_000 };

  await world.advance(20_500);
  monitor.begin();
  monitor.faults.push(fault);
  await world.advance(5_000);

  expect(countFailuresBeforeFaults(monitor.timeline)).toBe(2);
  expect(faultImpactOf(fault, monitor.timeline).failedRequests).toBe(3);
  expect(monitor.requests).toEqual({ DNS: { sent: 5, failed: 0 }, Service: { sent: 5, failed: 5 } });
});
