import { describe, expect, test } from "bun:test";
import { typeOfKind } from "#api/index.ts";
import {
  CostBudget,
  celTypeOf,
  compileCel,
  durationType,
  dynType,
  evaluateCel,
  EvaluationError,
  fromJson,
  intType,
  kubernetesFunctions,
  listType,
  mapType,
  objectType,
  stringType,
  timestampType,
  toJson,
} from "./index.ts";

const podType = celTypeOf(typeOfKind({ group: "", version: "v1", kind: "Pod" })!);
const environment = { variables: { pod: podType, any: dynType }, functions: kubernetesFunctions };
const pod = {
  metadata: { name: "a", creationTimestamp: "2024-01-01T00:00:00Z", labels: { x: "y" } },
  spec: { priority: 5, containers: [{ name: "c", ports: [{ containerPort: 80 }] }] },
};

const ask = (expression: string): unknown => {
  const { program, text } = compileCel(expression, environment);
  if (!program) return text.split("\n")[0];
  return toJson(
    evaluateCel(program, { pod: fromJson(pod, podType), any: fromJson(pod, dynType) }, new CostBudget(1000)),
  );
};

describe("CEL with the API schema", () => {
  test("fields have their declared types", () => {
    expect(ask("pod.metadata.creationTimestamp.getFullYear()")).toBe(2024);
    expect(ask("type(any.metadata.creationTimestamp) == string")).toBe(true);
    expect(ask("pod.spec.containers.all(c, c.ports.exists(p, p.containerPort == pod.spec.priority * 16))")).toBe(true);
    expect(ask("has(pod.spec.nodeName) || pod.metadata.labels.x != 'y'")).toBe(false);
  });

  test("type errors are reported at compilation", () => {
    expect(ask("pod.spec.replicas == 1")).toBe("ERROR: <input>:1:9: undefined field 'replicas'");
    expect(ask("pod.spec.priority == 'high'")).toMatch(/no matching overload for '_==_' applied to '\(int, string\)'/);
  });
});

describe("conversion to JSON", () => {
  test("values use the API's JSON format", () => {
    expect(ask("any")).toEqual(pod);
    expect(ask("pod.spec")).toEqual(pod.spec);
    expect(
      ask("[dyn(1u), timestamp('2024-01-01T00:00:00.5Z'), duration('90s'), b'a', null, {1: optional.of(2)}]"),
    ).toEqual([1, "2024-01-01T00:00:00.5Z", "90s", "YQ==", null, { 1: 2 }]);
  });

  test("rejects values that JSON cannot represent", () => {
    expect(ask("9007199254740993")).toBe(9_007_199_254_740_993n);
    expect(() => ask("9223372036854775808u")).toThrow(EvaluationError);
    expect(() => ask("optional.none()")).toThrow(EvaluationError);
  });
});

test("a variable may be null, but not missing", () => {
  const { program } = compileCel("any == null", environment);
  expect(evaluateCel(program!, { any: null }, new CostBudget(10))).toBe(true);
  expect(() => evaluateCel(program!, {}, new CostBudget(10))).toThrow("no such attribute(s): any");
});

test("a string that does not fit its type makes the expression fail", () => {
  const type = objectType("T", {
    at: celTypeOf(typeOfKind({ group: "", version: "v1", kind: "Pod" })!.field("metadata")!.type),
  });
  const { program } = compileCel("x.at.creationTimestamp", { ...environment, variables: { x: type } });
  const x = fromJson({ at: { creationTimestamp: "yesterday" } }, type);
  expect(() => evaluateCel(program!, { x }, new CostBudget(10))).toThrow(EvaluationError);
});

describe("lists with x-kubernetes-list-type set or map", () => {
  const port = objectType("Port", { name: stringType, port: intType });
  const type = objectType("Spec", {
    tags: listType(stringType, []),
    ports: listType(port, ["name"]),
    steps: listType(stringType),
  });
  const spec = {
    tags: ["a", "b"],
    ports: [
      { name: "http", port: 80 },
      { name: "tls", port: 443 },
    ],
    steps: ["a", "b"],
  };
  const turned = (key: keyof typeof spec) => ({ ...spec, [key]: spec[key].toReversed() });
  const of = { ...environment, variables: { a: type, b: type } };
  const given = (expression: string, a: unknown, b: unknown) => {
    const { program, text } = compileCel(expression, of);
    if (!program) throw new Error(text);
    return toJson(evaluateCel(program, { a: fromJson(a, type), b: fromJson(b, type) }, new CostBudget(1000)));
  };

  test("are equal in any order", () => {
    expect(given("a == b", spec, turned("tags"))).toBe(true);
    expect(given("a == b", spec, turned("ports"))).toBe(true);
    expect(given("a == b", spec, turned("steps"))).toBe(false);
    expect(given("a.tags == b.tags", spec, { tags: ["a", "c"] })).toBe(false);
    expect(given("a.ports == b.ports", spec, { ports: [spec.ports[0], { name: "tls", port: 1 }] })).toBe(false);
  });

  test("are merged by +", () => {
    const other = {
      tags: ["c", "a"],
      ports: [
        { name: "dns", port: 53 },
        { name: "http", port: 8080 },
      ],
      steps: ["a"],
    };
    expect(given("a.tags + b.tags", spec, other)).toEqual(["a", "b", "c"]);
    expect(given("(a.ports + b.ports).map(p, p.port)", spec, other)).toEqual([8080, 443, 53]);
    expect(given("a.steps + b.steps", spec, other)).toEqual(["a", "b", "a"]);
  });
});

test("undeclared fields cannot be selected, but are compared by ==", () => {
  const type = objectType("T", { known: intType });
  const { program } = compileCel("a == b", { ...environment, variables: { a: type, b: type } });
  const same = (a: unknown, b: unknown) =>
    evaluateCel(program!, { a: fromJson(a, type), b: fromJson(b, type) }, new CostBudget(100));
  expect(same({ known: 1, other: { x: [1] } }, { known: 1, other: { x: [1] } })).toBe(true);
  expect(same({ known: 1, other: { x: [1] } }, { known: 1, other: { x: [2] } })).toBe(false);
  expect(same({ known: 1 }, { known: 1, other: null })).toBe(false);
});

test("custom resource values are converted to their declared types", () => {
  const type = objectType("T", {
    day: timestampType,
    none: stringType,
    map: mapType(stringType, stringType),
    waits: listType(durationType),
  });
  const of = { ...environment, variables: { self: type } };
  const self = fromJson({ day: "2024-02-29", none: null, map: { a: null }, waits: [] }, type);
  const is = (expression: string) => evaluateCel(compileCel(expression, of).program!, { self }, new CostBudget(100));
  expect(is("self.day == timestamp('2024-02-29T00:00:00Z')")).toBe(true);
  expect(is("!has(self.none) && has(self.map.a) && 'a' in self.map")).toBe(true);
  expect(is("self.waits.sum() == duration('0')")).toBe(true);
});
