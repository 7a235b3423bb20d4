import { expect, test } from "bun:test";
import type { ContainerRun } from "#node/kubelet/public.ts";
import { NamespaceUids } from "../namespaces.ts";
import { describeRun } from "./run.ts";

test.each([
  ["2026-01-01T00:00:04.999Z", undefined],
  ["2026-01-01T00:00:05.000Z", "shop"],
  ["2026-01-01T00:00:05.500Z", "shop"],
  ["2026-01-01T00:00:06.000Z", "shop"],
])("a sandbox without an origin, created at %s, belongs to the namespace %p from second 5", (time, expected) => {
  const createdAtMs = Date.parse(time);
  const { creationTimestamp } = describeRun({
    sandbox: { podName: "web", annotations: {}, createdAtMs },
    container: { createdAtMs, startedAtMs: createdAtMs },
  } as ContainerRun);
  const namespace = { metadata: { uid: "shop", creationTimestamp: "2026-01-01T00:00:05Z" } };
  const uids = new NamespaceUids({ get: () => namespace } as never);
  expect(uids.ofPod({ metadata: { namespace: "shop", creationTimestamp } })).toBe(expected);
});
