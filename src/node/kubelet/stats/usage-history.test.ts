import { expect, test } from "bun:test";
import type { NodeSample } from "./sampler.ts";
import { UsageHistory } from "./usage-history.ts";

/** The node uses two cores, and each pod half of one. */
function sample(minute: number, pods: Readonly<Record<string, string>>): NodeSample {
  const memory = { workingSetBytes: 100 };
  return {
    usage: { atMs: minute * 60_000, cpu: { totalNs: minute * 120e9 }, memory },
    pods: Object.entries(pods).map(([name, uid]) => ({
      pod: { metadata: { namespace: "a", name, uid } },
      cpuNs: minute * 30e9,
      containers: [{ usage: { memory } }, { usage: { memory } }],
    })),
  } as unknown as NodeSample;
}

test("data points are per-pod averages, and are kept after the pod is deleted", () => {
  const history = new UsageHistory();
  const minutes: Record<string, string>[] = [{ web: "1" }, { web: "1" }, { web: "2" }, {}];
  for (const [minute, pods] of minutes.entries()) history.add(sample(minute, pods));
  expect(history.since(0).pods).toEqual({ "a/web": [[60_000, 0.5, 200]] });
  expect(history.since(180_000)).toEqual({ node: [[180_000, 2, 100]], pods: {} });
});

test("the usage history keeps six hours, and a thousand series", () => {
  const history = new UsageHistory();
  const ofMinutes = (minute: number) =>
    Object.fromEntries(Array.from({ length: 10 }, (_, at) => [`job-${minute >> 1}-${at}`, "1"]));
  for (let minute = 0; minute < 500; minute++) history.add(sample(minute, { ...ofMinutes(minute), web: "1" }));
  const { node, pods } = history.since(0);
  expect([node.length, pods["a/web"]?.length, Object.keys(pods).length]).toEqual([360, 360, 999]);
});
