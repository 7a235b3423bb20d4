import { describe, expect, test } from "bun:test";
import { findRevision, rolloutProgressOf } from "./workloads.ts";

describe("rollout progress, with kubectl's messages", () => {
  const deployment = (status: object, replicas = 3) =>
    ({
      metadata: { name: "web", generation: 2 },
      spec: { replicas },
      status: { observedGeneration: 2, ...status },
    }) as never;
  const all = { updatedReplicas: 3, replicas: 3, availableReplicas: 3 };
  const cases: readonly (readonly [object, boolean, string])[] = [
    [{ ...all, observedGeneration: 1 }, false, "Waiting for deployment spec update to be observed..."],
    [{ ...all, updatedReplicas: 1 }, false, "1 out of 3 new replicas have been updated..."],
    [{ ...all, replicas: 5 }, false, "2 old replicas are pending termination..."],
    [{ ...all, availableReplicas: 2 }, false, "2 of 3 updated replicas are available..."],
    [all, true, 'deployment "web" successfully rolled out'],
  ];
  for (const [status, done, words] of cases) {
    test(`reports "${words}"`, () =>
      expect(rolloutProgressOf(deployment(status))).toEqual({ done, message: expect.stringContaining(words) }));
  }
  test("fails when the progress deadline is exceeded", () => {
    const conditions = [{ type: "Progressing", status: "False", reason: "ProgressDeadlineExceeded" }];
    expect(() => rolloutProgressOf(deployment({ ...all, conditions }))).toThrow("exceeded its progress deadline");
  });

  test.each([
    ["DaemonSet", { desiredNumberScheduled: 3, updatedNumberScheduled: 2, numberAvailable: 3 }, "2 out of 3 new pods"],
    ["DaemonSet", { desiredNumberScheduled: 3, updatedNumberScheduled: 3 }, "0 of 3 updated pods"],
    ["StatefulSet", { updatedReplicas: 1, readyReplicas: 3 }, "1 out of 2 new pods"],
    ["StatefulSet", { updatedReplicas: 2, readyReplicas: 3 }, "successfully rolled out"],
  ])("reports the progress of a %s with %j", (kind, status, words) => {
    const spec = { replicas: 3, updateStrategy: { rollingUpdate: { partition: 1 } } };
    expect(rolloutProgressOf({ kind, metadata: {}, spec, status } as never).message).toContain(words);
  });

  test("undo rolls back to the previous or specified revision", () => {
    const revisions = [1, 2, 4].map((revision) => ({ revision, template: {}, cause: undefined }));
    const web = { kind: "deployment", name: { name: "web" } };
    expect(findRevision(revisions, 0, web).revision).toBe(2);
    expect(findRevision(revisions, 1, web).revision).toBe(1);
    expect(() => findRevision(revisions, 3, web)).toThrow("unable to find specified revision 3");
    expect(() => findRevision(revisions.slice(0, 1), 0, web)).toThrow("no rollout history found");
  });
});
