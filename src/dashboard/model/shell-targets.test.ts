import { expect, test } from "bun:test";
import type { Pod } from "#api/types/core.v1.ts";
import { shellTargets } from "./log-lines.ts";

const pod = (name: string, ready: string, metadata = {}) =>
  ({
    metadata: { name, ...metadata },
    spec: { containers: [{ name: "main" }, { name: "debug" }] },
    status: {
      conditions: [{ type: "Ready", status: ready }],
      initContainerStatuses: [{ name: "sidecar", state: { running: {} } }],
      containerStatuses: ["debug", "main"].map((each) => ({ name: each, state: { running: {} } })),
    },
  }) as Pod;

const firstOf = (...pods: readonly Pod[]) =>
  shellTargets(pods).map((each) => `${each.pod.metadata.name}/${each.container}`)[0];

test("a shell opens in the default container of a healthy pod", () => {
  const leaving = pod("leaving", "True", { deletionTimestamp: "2027-01-01T00:00:00Z" });
  expect(firstOf(leaving, pod("unready", "False"), pod("healthy", "True"))).toBe("healthy/main");
  const annotations = { "kubectl.kubernetes.io/default-container": "debug" };
  expect(firstOf(pod("chosen", "True", { annotations }))).toBe("chosen/debug");
});
