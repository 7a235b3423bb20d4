import { expect, test } from "bun:test";
import type { Event, Pod } from "#api/types/core.v1.ts";
import { closedPortOf, containerStateOf } from "./container-state.ts";

test("a port counts as closed when its container has been running but unready for a long time", () => {
  const podOf = (ready: boolean) =>
    ({
      spec: { containers: [{ readinessProbe: { tcpSocket: { port: 80 } } }] },
      status: { containerStatuses: [{ ready, state: { running: { startedAt: "1970-01-01T00:00:00Z" } } }] },
    }) as Pod;
  expect([closedPortOf(podOf(false), 5000), closedPortOf(podOf(true), 20_000)]).toEqual([undefined, undefined]);
  expect(closedPortOf(podOf(false), 20_000)).toBe(80);
});

const podWith = (ready: boolean, conditions: Readonly<Record<string, string>>) =>
  ({
    metadata: { uid: "a" },
    spec: { nodeName: "m2" },
    status: {
      conditions: Object.entries(conditions).map(([type, status]) => ({ type, status })),
      containerStatuses: [{ ready, state: { running: { startedAt: "1970-01-01T00:01:00Z" } } }],
    },
  }) as Pod;

test("a container on an unresponsive node is not healthy", () => {
  const unknown = { type: "unknown", detail: "its node m2 is not responding" } as const;
  const ready = podWith(true, { ContainersReady: "True", Ready: "True" });
  expect(containerStateOf(ready, [], 0)).toEqual({ type: "running" });
  expect(containerStateOf(ready, [], 0, ["m2"])).toEqual(unknown);
  expect(containerStateOf(podWith(true, { ContainersReady: "True", Ready: "False" }), [], 0)).toEqual(unknown);
});

test("a restarted container does not inherit the previous container's unhealthy state", () => {
  const stateAfter = (lastTimestamp: string) => {
    const event = { metadata: {}, involvedObject: { uid: "a" }, reason: "Unhealthy", message: "no", lastTimestamp };
    return containerStateOf(podWith(false, {}), [event as Event], 120_000).type;
  };
  expect(["1970-01-01T00:00:30Z", "1970-01-01T00:01:30Z"].map(stateAfter)).toEqual(["starting", "unhealthy"]);
});
