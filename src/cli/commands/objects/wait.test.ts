import { describe, expect, test } from "bun:test";
import { isWaitConditionMet, parseWaitCondition } from "./wait.ts";

describe("--for conditions", () => {
  const ready = (status: string, more: object = {}) =>
    ({
      metadata: { generation: 2 },
      status: { conditions: [{ type: "Ready", status }], phase: "Running", ...more },
    }) as never;
  const cases: readonly (readonly [string, object | undefined, boolean])[] = [
    ["condition=Ready", ready("True"), true],
    ["condition=ready", ready("True"), true],
    ["condition=Ready", ready("False"), false],
    ["condition=Ready=false", ready("False"), true],
    ["condition=Ready", ready("True", { observedGeneration: 1 }), false],
    ["condition=Ready", ready("True", { observedGeneration: 2 }), true],
    ["condition=Ready", ready("", { conditions: [{ type: "Ready", status: "True", observedGeneration: 1 }] }), false],
    ['jsonpath={.status.conditions[?(@.type=="Ready")].status}=True', ready("True"), true],
    ["jsonpath=.status.conditions[?(@.type=='Ready')].status='True'", ready("True"), true],
    ["condition=Other", ready("True"), false],
    ["delete", ready("True"), false],
    ["delete", undefined, true],
    ["create", undefined, false],
    ["create", ready("False"), true],
    ["jsonpath={.status.phase}=Running", ready("True"), true],
    ["jsonpath='{.status.phase}'=Failed", ready("True"), false],
    ["jsonpath={.status.phase}", ready("True"), true],
    ["jsonpath={.status.missing}", ready("True"), false],
    ["jsonpath=.status.phase=Running", ready("True"), true],
  ];
  for (const [text, object, reached] of cases) {
    test(`${text} evaluates to ${reached}`, () =>
      expect(isWaitConditionMet(parseWaitCondition(text), object as never)).toBe(reached));
  }
  test("unsupported conditions are rejected", () =>
    expect(() => parseWaitCondition("luck")).toThrow("--for takes condition=NAME"));
});
