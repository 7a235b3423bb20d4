import { describe, expect, test } from "bun:test";
import { findCondition } from "#api/index.ts";
import { liveMeta } from "#test/support/live-objects.ts";
import { startMs } from "../shared/test-objects.ts";
import { planNamespace, type NamespaceInput } from "./plan.ts";

const plan = (input: Partial<NamespaceInput>) =>
  planNamespace({
    namespace: { metadata: liveMeta({ name: "n" }) },
    remainders: [],
    discoveryErrors: [],
    contentErrors: [],
    nowMs: startMs,
    ...input,
  });

describe("planNamespace", () => {
  test("an empty namespace is finalized", () => {
    const { finalize, conditions } = plan({ remainders: [{ resource: "pods.", count: 0, finalizers: new Map() }] });
    expect(finalize).toBe(true);
    expect(conditions.map(({ type, status, reason, message }) => `${type}=${status} ${reason}: ${message}`)).toEqual([
      "NamespaceDeletionDiscoveryFailure=False ResourcesDiscovered: All resources successfully discovered",
      "NamespaceDeletionGroupVersionParsingFailure=False ParsedGroupVersions: All legacy kube types successfully parsed",
      "NamespaceDeletionContentFailure=False ContentDeleted: All content successfully deleted, may be waiting on finalization",
      "NamespaceContentRemaining=False ContentRemoved: All content successfully removed",
      "NamespaceFinalizersRemaining=False ContentHasNoFinalizers: All content-preserving finalizers finished",
    ]);
  });

  test("each reason that blocks deletion has its own condition, and other conditions are kept", () => {
    const { conditions } = plan({
      namespace: { metadata: liveMeta(), status: { conditions: [{ type: "Other", status: "True" }] } },
      remainders: [{ resource: "pods.", count: 1, finalizers: new Map([["a/x", 1]]) }],
      discoveryErrors: ["a", "b"],
      contentErrors: ["c", "d"],
    });
    expect(conditions.filter(({ status }) => status === "True")).toMatchObject([
      { type: "Other" },
      {
        type: "NamespaceDeletionDiscoveryFailure",
        reason: "DiscoveryFailed",
        message: "Discovery failed for some groups, 2 failing: a, b",
      },
      {
        type: "NamespaceDeletionContentFailure",
        reason: "ContentDeletionFailed",
        message: "Failed to delete all resource types, 2 remaining: c, d",
      },
      { type: "NamespaceContentRemaining", reason: "SomeResourcesRemain" },
      { type: "NamespaceFinalizersRemaining", reason: "SomeFinalizersRemain" },
    ]);
  });

  test("conditions name the remaining objects and their finalizers", () => {
    const { finalize, conditions } = plan({
      remainders: [
        { resource: "pods.", count: 2, finalizers: new Map([["a/x", 2]]) },
        {
          resource: "deployments.apps",
          count: 1,
          finalizers: new Map([
            ["a/x", 1],
            ["b/y", 1],
          ]),
        },
      ],
    });
    expect(finalize).toBe(false);
    expect(findCondition(conditions, "NamespaceContentRemaining")).toMatchObject({
      status: "True",
      reason: "SomeResourcesRemain",
      message:
        "Some resources are remaining: deployments.apps has 1 resource instances, pods. has 2 resource instances",
    });
    expect(findCondition(conditions, "NamespaceFinalizersRemaining")?.message).toBe(
      "Some content in the namespace has finalizers remaining: a/x in 3 resource instances, b/y in 1 resource instances",
    );
  });

  test("discovery or content deletion errors block finalization", () => {
    expect(plan({ discoveryErrors: ["metrics.k8s.io/v1: gone"] }).finalize).toBe(false);
    expect(plan({ contentErrors: ["pods: refused"] }).finalize).toBe(false);
  });
});
