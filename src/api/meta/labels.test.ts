import { describe, expect, test } from "bun:test";
import * as fc from "fast-check";
import {
  formatLabelSelector,
  formatSelector,
  parseLabelSelector,
  selectNothing,
  selectorFromLabels,
  selectorFromLabelSelector,
  selectorMatches,
  validateLabels,
  validateLabelSelector,
} from "./labels.ts";
import type { Requirement, Selector } from "./labels.ts";
import { formatFieldError } from "./status.ts";

const word = fc.constantFrom("a", "b", "c", "in", "notin", "x.y/z", "A-1");
const value = fc.constantFrom("", "a", "b", "in", "1", "22", "-x".slice(1));
const labels = fc.dictionary(word, value, { maxKeys: 4 });
const requirement: fc.Arbitrary<Requirement> = fc.oneof(
  fc.record({
    key: word,
    operator: fc.constantFrom("=" as const, "==" as const, "!=" as const),
    values: fc.tuple(value),
  }),
  fc.record({
    key: word,
    operator: fc.constantFrom("in" as const, "notin" as const),
    values: fc.uniqueArray(value, { minLength: 1, maxLength: 3 }).map((list) => list.sort()),
  }),
  fc.record({ key: word, operator: fc.constantFrom("exists" as const, "!" as const), values: fc.constant([]) }),
  fc.record({
    key: word,
    operator: fc.constantFrom("gt" as const, "lt" as const),
    values: fc.integer({ min: 0, max: 30 }).map((number) => [String(number)]),
  }),
);
const selector = fc
  .array(requirement, { maxLength: 4 })
  .map((list): Selector => list.sort((a, b) => (a.key < b.key ? -1 : a.key > b.key ? 1 : 0)));

/** The definition of each operator in the documentation, independent of the tested code. */
function holds({ key, operator, values }: Requirement, of: Record<string, string>): boolean {
  const present = Object.keys(of).includes(key);
  const actual = of[key] ?? "";
  const number = /^\d+$/.test(actual) ? Number(actual) : Number.NaN;
  const answers = {
    "=": present && actual === values[0],
    "==": present && actual === values[0],
    "!=": !present || actual !== values[0],
    in: present && values.some((each) => each === actual),
    notin: !present || values.every((each) => each !== actual),
    exists: present,
    "!": !present,
    gt: present && number > Number(values[0]),
    lt: present && number < Number(values[0]),
  };
  return answers[operator];
}

describe("properties", () => {
  test("label selectors round-trip through formatting and parsing", async () => {
    await fc.assert(fc.property(selector, (each) => expect(parseLabelSelector(formatSelector(each))).toEqual(each)));
  });
  test("matching agrees with the definition of each operator", async () => {
    await fc.assert(
      fc.property(selector, labels, (each, of) =>
        expect(selectorMatches(each, of)).toBe(each.every((one) => holds(one, of))),
      ),
    );
  });
  test("a selector made from labels matches these labels", async () => {
    await fc.assert(fc.property(labels, (of) => expect(selectorMatches(selectorFromLabels(of), of)).toBe(true)));
  });
  test("any text either parses or throws BadRequest", async () => {
    await fc.assert(
      fc.property(fc.string({ unit: fc.constantFrom(..."ab=!,() inot<>") }), (text) => {
        try {
          parseLabelSelector(text);
        } catch (error) {
          expect(error).toMatchObject({ reason: "BadRequest" });
        }
      }),
    );
  });
});

test.each([
  ["a=b,c!=d,e in (f,g),!h,i", "a=b,c!=d,e in (f,g),!h,i"],
  [" a == b , c ", "a==b,c"],
  ["", ""],
  ["a=", "a="],
  ["a in ()", "a in ()"],
  ["a in (,b)", "a in (,b)"],
  ["in in (in,notin)", "in in (in,notin)"],
  ["z,a>5,m<3", "a>5,m<3,z"],
])("%p parses as %p", (text, printed) => {
  expect(formatSelector(parseLabelSelector(text))).toBe(printed);
});

test.each([
  ["a=b,", "found '', expected: identifier after ','"],
  [",a", "found ',', expected: !, identifier, or 'end of string'"],
  ["a in b", "unable to parse requirement: found 'b' expected: '('"],
  ["a in (b", "unable to parse requirement: found '', expected: ',' or ')'"],
  ["a b", "unable to parse requirement: found 'b', expected: in, notin, =, ==, !=, gt, lt"],
  ["a=b c", "found 'c', expected: ',' or 'end of string'"],
  ["!", "unable to parse requirement: found '', expected: identifier"],
])("rejects %p: %s", (text, message) => {
  expect(() => parseLabelSelector(text)).toThrow(message);
});

test("selector keys and values must be valid label keys and values", () => {
  expect(() => parseLabelSelector("-a=b")).toThrow(
    'unable to parse requirement: <nil>: Invalid value: "-a": name part',
  );
  expect(() => parseLabelSelector("a=-b")).toThrow(
    'unable to parse requirement: values[0][a]: Invalid value: "-b": a valid label must be',
  );
  expect(() => parseLabelSelector("a>x")).toThrow("for 'Gt', 'Lt' operators, the value must be an integer");
});

test("matchLabels and matchExpressions must all match; a missing selector differs from an empty one", () => {
  const object = {
    matchLabels: { app: "x" },
    matchExpressions: [
      { key: "tier", operator: "In", values: ["b", "a"] },
      { key: "old", operator: "DoesNotExist" },
    ],
  };
  expect(formatLabelSelector(object)).toBe("app=x,!old,tier in (a,b)");
  expect(selectorMatches(selectorFromLabelSelector(object), { app: "x", tier: "a" })).toBe(true);
  expect(selectorMatches(selectorFromLabelSelector(object), { app: "x", tier: "a", old: "" })).toBe(false);
  expect(selectorFromLabelSelector(undefined)).toBe(selectNothing);
  expect(selectorMatches(selectNothing, {})).toBe(false);
  expect(selectorMatches(selectorFromLabelSelector({}), undefined)).toBe(true);
  expect(formatLabelSelector({})).toBe("<none>");
});

test("ignores inherited properties of the labels object", () => {
  expect(selectorMatches(parseLabelSelector("constructor"), {})).toBe(false);
  expect(selectorMatches(parseLabelSelector("!toString"), {})).toBe(true);
});

test("validation reports all errors", () => {
  const object = {
    matchLabels: { "a b": "c" },
    matchExpressions: [
      { key: "k", operator: "In" },
      { key: "k", operator: "Exists", values: ["v"] },
      { key: "k", operator: "Near" },
      { key: "k", operator: "NotIn", values: ["_"] },
    ],
  };
  const texts = validateLabelSelector(object, "spec.selector", { checkValues: true }).map(formatFieldError);
  expect(texts.map((text) => text.slice(0, 110))).toMatchSnapshot();
  expect(validateLabels({ ok: "fine" }, "metadata.labels")).toEqual([]);
});
