import { describe, expect, test } from "bun:test";
import type { CustomResourceDefinition, CustomResourceDefinitionNames } from "#api/types/apiextensions.v1.ts";
import { liveMeta } from "#test/support/live-objects.ts";
import { planCrdStatus, type CrdNames } from "./plan.ts";

const names = (plural: string, kind: string, own: CrdNames = {}): CustomResourceDefinitionNames => ({
  plural,
  singular: kind.toLowerCase(),
  kind,
  listKind: `${kind}List`,
  ...own,
});

const definition = (
  wanted: CustomResourceDefinitionNames,
  own: Partial<CustomResourceDefinition> = {},
): CustomResourceDefinition => ({
  metadata: liveMeta(),
  spec: { group: "example.com", scope: "Cluster", names: wanted, versions: [] },
  ...own,
});

const conditionsOf = (of: CustomResourceDefinition, others: readonly CrdNames[] = []) =>
  Object.fromEntries(
    planCrdStatus(of, others, "now").conditions!.map(({ type, status, reason }) => [type, `${status} ${reason}`]),
  );

const foos = names("foos", "Foo", { shortNames: ["f"] });

describe("CRD names", () => {
  test.each<[string, CustomResourceDefinitionNames, string, CrdNames]>([
    ["nothing taken", names("bars", "Bar"), "True NoConflicts", names("bars", "Bar")],
    ["plural", names("foos", "Bar"), "False PluralConflict", names("", "Bar")],
    ["plural that is a short name", names("f", "Bar"), "False PluralConflict", names("", "Bar")],
    ["singular", names("bars", "Bar", { singular: "foo" }), "False SingularConflict", { plural: "bars", kind: "Bar" }],
    ["short name", names("bars", "Bar", { shortNames: ["b", "f"] }), "False ShortNamesConflict", names("bars", "Bar")],
    ["kind that is a list", names("bars", "FooList"), "False KindConflict", { plural: "bars", kind: "" }],
    ["list kind", names("bars", "Bar", { listKind: "Foo" }), "False ListKindConflict", { plural: "bars", kind: "Bar" }],
  ])("are checked for conflicts: %s", (_, wanted, expected, accepted) => {
    const isFree = expected.startsWith("True");
    expect(conditionsOf(definition(wanted), [foos])).toEqual({
      NamesAccepted: expected,
      Established: isFree ? "True InitialNamesAccepted" : "False NotAccepted",
    });
    expect(planCrdStatus(definition(wanted), [foos], "now").acceptedNames).toMatchObject(accepted);
  });

  test("an established CRD keeps its accepted names if the new names conflict", () => {
    const status = planCrdStatus(definition(names("bars", "Bar")), [], "before");
    const next = definition(names("bars", "Foo", { listKind: "BarList", singular: "bar" }), { status });
    expect(conditionsOf(next, [foos])).toEqual({
      NamesAccepted: "False KindConflict",
      Established: "True InitialNamesAccepted",
    });
    expect(planCrdStatus(next, [foos], "now").acceptedNames).toMatchObject({ kind: "Bar" });
  });

  test("multiple conflicts are reported in one message", () => {
    const taken = names("bars", "Bar", { shortNames: ["f", "foo"] });
    const [accepted] = planCrdStatus(definition(taken), [foos], "now").conditions!;
    expect(accepted!.message).toBe('["f" is already in use, "foo" is already in use]');
  });
});

test.each([
  ["https://github.com/kubernetes/kubernetes/pull/78458", "True ApprovedAnnotation"],
  ["unapproved, we know", "False UnapprovedAnnotation"],
  ["yes", "False InvalidAnnotation"],
  [undefined, "False MissingAnnotation"],
])("a protected group with the api-approved annotation %j gets the condition %s", (approval, expected) => {
  const made = definition(names("bars", "Bar"));
  made.spec.group = "things.k8s.io";
  if (approval) made.metadata.annotations = { "api-approved.kubernetes.io": approval };
  expect(conditionsOf(made)["KubernetesAPIApprovalPolicyConformant"]).toBe(expected);
});

test("unchanged conditions keep their lastTransitionTime", () => {
  const made = definition(names("bars", "Bar"));
  const status = planCrdStatus(made, [], "before");
  expect(planCrdStatus({ ...made, status }, [], "now")).toEqual(status);
});
