import { expect, test } from "bun:test";
import { CostBudget, compileCel, evaluateCel, EvaluationError, formatType, toJson } from "../index.ts";
import type { CelValue } from "../values.ts";
import { mutationFunctions } from "./index.ts";
import { applyConfigurationType, checkStructNames, patchStruct } from "./patches.ts";

function run(expression: string): { readonly type: string; readonly value: CelValue } {
  const { program, text } = compileCel(expression, {
    variables: {},
    functions: mutationFunctions,
    struct: patchStruct,
  });
  if (!program) throw new Error(text.split("\n")[0]);
  return { type: formatType(program.type), value: evaluateCel(program, {}, new CostBudget(1000)) };
}

test("creates objects, also with escaped field names", () => {
  const { type, value } = run(`Object{
    metadata: Object.metadata{labels: {"a/b": "c"}},
    spec: Object.spec{replicas: 3, containers: [Object.spec.containers{name: "x", __if__: true}], ?gone: optional.none()}
  }`);
  expect(type).toBe(formatType(applyConfigurationType));
  expect(toJson(value)).toEqual({
    metadata: { labels: { "a/b": "c" } },
    spec: { replicas: 3, containers: [{ name: "x", if: true }] },
  });
  expect(() => checkStructNames(value)).not.toThrow();
});

test("a struct's type name must match its field path", () => {
  const { value } = run("Object{spec: Object.spec{selector: Object.spec.wrong{}}}");
  expect(() => checkStructNames(value)).toThrow(EvaluationError);
  expect(() => checkStructNames(value)).toThrow(
    'type mismatch: unexpected type name "Object.spec.wrong", expected "Object.spec.selector", which matches field name path from root Object type',
  );
});

test("creates JSON patches", () => {
  const { type, value } = run(
    `[JSONPatch{op: "add", path: "/metadata/labels/" + jsonpatch.escapeKey("k8s.io/my~label"), value: "x"}]`,
  );
  expect(type).toBe("list(JSONPatch)");
  expect(toJson(value)).toEqual([{ op: "add", path: "/metadata/labels/k8s.io~1my~0label", value: "x" }]);
  expect(() => run(`JSONPatch{op: 1}`)).toThrow(
    "ERROR: <input>:1:13: expected type of field 'op' is 'string' but provided type is 'int'",
  );
  expect(() => run(`JSONPatch{oops: 1}`)).toThrow("ERROR: <input>:1:15: undefined field 'oops'");
});
