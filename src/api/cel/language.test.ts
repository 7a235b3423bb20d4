/** The topics of cel-spec's conformance tests, without protobuf. */
import { describe, expect, test } from "bun:test";
import {
  CostBudget,
  compileCel,
  evaluateCel,
  fromJson,
  intType,
  kubernetesFunctions,
  mapType,
  OutOfBudgetError,
  stringType,
} from "./index.ts";
import { evaluateExample, failingExamples } from "./test-examples.ts";

const pod = {
  object: {
    metadata: { name: "web", labels: { app: "web" }, annotations: {} },
    spec: { replicas: 3, ratio: 0.5, "foo-bar": 1, namespace: "x", nothing: null, containers: [{ name: "a" }] },
  },
};

describe("CEL values", () => {
  test("evaluates literals", () => {
    expect(
      failingExamples(`
    0x1F == 31 && -0x10 == -16
    1u != 2u && 0xFFu == 255u
    -9223372036854775808 < 9223372036854775807
    1e3 == 1000.0 && .5 == 0.5 && 1.5E-1 == 0.15
    "a\\tb\\u00e9\\U0001F600\\x41\\101" == 'a	bé😀AA'
    r'\\d' == "\\\\d" && R"a\\"b" == 'a\\\\"b'
    '''a'b''' == "a'b" && """a"b""" == 'a"b' && '''''' == ''
    size(b'\\xff') == 1 && size(b'é') == 2 && b'abc' == bytes('abc')
    [1, 2,] == [1, 2] && {'a': 1,} == {'a': 1}
    null == null && type(null) == null_type
    `),
    ).toEqual([]);
  });
  test("compares numbers of different types", () => {
    expect(
      failingExamples(`
    dyn(1) == 1.0 && dyn(1u) == 1 && !(dyn(1) == 1.5)
    1 < 1.5 && 2u > 1 && 1.0 <= 1u
    dyn(9007199254740993) != 9007199254740992.0
    9007199254740993 > 9007199254740992.0
    dyn(double('NaN')) != double('NaN')
    !(double('NaN') < 1.0) && !(double('NaN') >= 1.0)
    {1: 'a'}[dyn(1u)] == 'a' && dyn(1.0) in {1: 'a'} && dyn(1u) in [1]
    `),
    ).toEqual([]);
  });
  test("values of different types are not equal", () => {
    expect(
      failingExamples(`
    dyn('1') != 1 && dyn(null) != false && dyn([]) != {} && dyn([1]) != [2, 3]
    [dyn(1), 2.0] == [dyn(1.0), 2]
    `),
    ).toEqual([]);
  });
  test("strings are compared and measured in code points", () => {
    expect(
      failingExamples(`
    '\\uffff' < '\\U00010000' && 'a' < 'b' && 'a' < 'aa' && '' < 'a'
    size('😀é') == 2 && '😀é'.size() == 2
    `),
    ).toEqual([]);
  });
});

describe("CEL operators", () => {
  test("evaluates arithmetic", () => {
    expect(
      failingExamples(`
    1 + 2 * 3 - 4 / 2 == 5
    (1 + 2) * 3 == 9
    7 / -2 == -3 && 7 % -2 == 1 && -7 % 2 == -1
    - -1 == 1 && !!true && -(1) == -1
    1.0 / 0.0 == double('inf')
    'a' + 'b' == 'ab' && [1] + [2] == [1, 2] && b'a' + b'b' == b'ab'
    duration('1h') + duration('30m') == duration('90m')
    timestamp('2024-01-01T00:00:00Z') + duration('24h') == timestamp('2024-01-02T00:00:00Z')
    timestamp('2024-01-02T00:00:00Z') - timestamp('2024-01-01T00:00:00Z') == duration('24h')
    `),
    ).toEqual([]);
  });
  test("reports arithmetic errors", () => {
    expect(
      failingExamples(`
    9223372036854775807 + 1 → error: integer overflow
    -(-9223372036854775808) → error: integer overflow
    -9223372036854775808 / -1 → error: integer overflow
    0u - 1u → error: unsigned integer overflow
    1 / 0 → error: division by zero
    1 % 0 → error: modulus by zero
    [1][1] → error: index out of bounds: 1
    [1][-1] → error: index out of bounds: -1
    {'a': 1}['b'] → error: no such key: b
    {'a': 1, 'a': 2} → error: insert failed: key a already exists
    `),
    ).toEqual([]);
  });
  test("an operand's error is ignored if the other operand decides the result", () => {
    expect(
      failingExamples(`
    1 / 0 > 1 || true
    true || 1 / 0 > 1
    !(1 / 0 > 1 && false)
    [0, 1].exists(x, 1 / x == 1)
    ![1, 0].all(x, 1 / x == 2)
    true ? true : 1 / 0 == 1
    `),
    ).toEqual([]);
  });
  test("an operand's error propagates if no other operand determines the result", () => {
    expect(
      failingExamples(`
    1 / 0 > 1 || false → error: division by zero
    1 / 0 > 1 && true → error: division by zero
    [0, 1].exists(x, 1 / x == 2) → error: division by zero
    [0].map(x, 1 / x) → error: division by zero
    dyn(1) || false → error: no such overload
    `),
    ).toEqual([]);
  });
});

describe("CEL macros", () => {
  test("can bind one variable", () => {
    expect(
      failingExamples(`
    [1, 2, 3].all(x, x > 0) && [].all(x, x > 0)
    [1, 2, 3].exists(x, x == 2) && !([].exists(x, true))
    [1, 2, 2].exists_one(x, x == 1) && !([1, 2, 2].exists_one(x, x == 2))
    [1, 2, 3].filter(x, x % 2 == 1) == [1, 3]
    [1, 2, 3].map(x, x * 2) == [2, 4, 6]
    [1, 2, 3].map(x, x > 1, x * 2) == [4, 6]
    {'a': 1, 'b': 2}.all(k, k in ['a', 'b']) && {'a': 1}.map(k, k + '!') == ['a!']
    [[1, 2], [3]].map(x, x.map(y, y + x[0])) == [[2, 3], [6]]
    [1].all(x, [2].all(x, x == 2) && x == 1)
    `),
    ).toEqual([]);
  });
  test("can bind two variables", () => {
    expect(
      failingExamples(`
    [5, 6].all(i, v, v == i + 5) && {'a': 1}.all(k, v, k == 'a' && v == 1)
    [5, 6].exists(i, v, i == 1 && v == 6) && [5, 5].existsOne(i, v, v == 5 && i == 0)
    [5, 6].transformList(i, v, i * v) == [0, 6] && [5, 6].transformList(i, v, i > 0, v) == [6]
    {'a': 1, 'b': 2}.transformMap(k, v, v * 2) == {'a': 2, 'b': 4}
    {'a': 1, 'b': 2}.transformMap(k, v, k == 'a', v * 2) == {'a': 2}
    {'a': 'x'}.transformMapEntry(k, v, {v: k}) == {'x': 'a'}
    `),
    ).toEqual([]);
  });
  test("report incorrect use", () => {
    expect(
      failingExamples(`
    [1].all(x.y, true) → ERROR: <input>:1:10: argument must be a simple name
    (1).all(x, true) → ERROR: <input>:1:8: expression of type 'int' cannot be range of a comprehension (must be list, map, or dynamic)
    [1].all(x, 1) → ERROR: <input>:1:12: expected type 'bool' but found 'int'
    has(1) → ERROR: <input>:1:5: invalid argument to has() macro
    [1].all(x, true) && x → ERROR: <input>:1:21: undeclared reference to 'x' (in container '')
    `),
    ).toEqual([]);
  });
});

describe("CEL fields", () => {
  test("can be selected on objects of unknown type", () => {
    expect(
      failingExamples(
        `
    object.metadata.name == 'web' && object.metadata['name'] == 'web'
    has(object.spec.replicas) && !has(object.spec.missing) && has(object.spec.nothing)
    object.spec.replicas == 3 && type(object.spec.replicas) == int && type(object.spec.ratio) == double
    'app' in object.metadata.labels && !('x' in object.metadata.labels)
    object.spec.foo__dash__bar == 1 && object.spec['foo-bar'] == 1 && has(object.spec.foo__dash__bar)
    object.spec.namespace == 'x' && object.spec.__namespace__ == 'x'
    size(object.metadata.annotations) == 0 && object.metadata.labels == {'app': 'web'}
    `,
        pod,
      ),
    ).toEqual([]);
  });
  test("can be optional", () => {
    expect(
      failingExamples(
        `
    object.?spec.replicas == optional.of(3) && object.?x.y.z == optional.none()
    object.?spec.?x.orValue(1) == 1 && object.spec.?replicas.hasValue()
    object.spec.?containers[0].name.orValue('') == 'a' && object.spec.containers[?5] == optional.none()
    object.metadata.labels[?'app'].value() == 'web'
    [?object.?x, 1] == [1] && {?'a': object.?x, ?'b': optional.of(1)} == {'b': 1}
    object.spec.?replicas.optMap(r, r + 1) == optional.of(4) && optional.none().optMap(r, r) == optional.none()
    object.spec.?replicas.optFlatMap(r, optional.none()) == optional.none()
    dyn(optional.of(dyn(null)).orValue(1)) == null
    object.?spec.orValue(object.missing) != null && has(object.?spec.replicas)
    `,
        pod,
      ),
    ).toEqual([]);
  });
  test("cause an error if they are missing", () => {
    expect(
      failingExamples(
        `
    object.missing → error: no such key: missing
    object.spec.missing.deeper → error: no such key: missing
    object.spec.replicas.deeper → error: no such key: deeper
    dyn(null).deeper → error: no such key: deeper
    !has(dyn(null).deeper) && dyn(null).?deeper == optional.none()
    object.spec.containers.deeper → error: unsupported index type 'string' in list
    object.?missing.value() → error: optional.none() dereference
    missing.field → ERROR: <input>:1:1: undeclared reference to 'missing' (in container '')
    `,
        pod,
      ),
    ).toEqual([]);
  });

  test("of declared types are checked at compilation", () => {
    const variables = { labels: mapType(stringType, intType) };
    const environment = { variables, functions: kubernetesFunctions };
    const refusal = compileCel("labels.x + 'a' == labels.y.z\n  || foo", environment);
    expect(refusal.text).toBe(
      [
        "ERROR: <input>:1:10: found no matching overload for '_+_' applied to '(int, string)'",
        " | labels.x + 'a' == labels.y.z",
        " | .........^",
        "ERROR: <input>:1:27: type 'int' does not support field selection",
        " | labels.x + 'a' == labels.y.z",
        " | ..........................^",
        "ERROR: <input>:2:6: undeclared reference to 'foo' (in container '')",
        " |   || foo",
        " | .....^",
      ].join("\n"),
    );
    const { program } = compileCel("labels.x", environment);
    expect(evaluateCel(program!, { labels: fromJson({ x: 7 }, variables.labels) }, new CostBudget(10))).toBe(7n);
  });
});

test("reports syntax errors", () => {
  expect(
    failingExamples(`
  1 + → ERROR: <input>:1:4: Syntax error: mismatched input '<EOF>' expecting an expression
  'abc → ERROR: <input>:1:1: Syntax error: token recognition error at: ''abc'
  a # b → ERROR: <input>:1:3: Syntax error: token recognition error at: '#'
  (1 → ERROR: <input>:1:3: Syntax error: mismatched input '<EOF>' expecting ')'
  1 2 → ERROR: <input>:1:3: Syntax error: extraneous input '2' expecting <EOF>
  9223372036854775808 → ERROR: <input>:1:1: invalid int literal
  while → ERROR: <input>:1:1: reserved identifier: while
  [1, 'a'] → ERROR: <input>:1:5: expected type 'int' but found 'string'
  true ? 1 : 'a' → ERROR: <input>:1:6: found no matching overload for '_?_:_' applied to '(bool, int, string)'
  1 && true → ERROR: <input>:1:3: found no matching overload for '_&&_' applied to '(int, bool)'
  'a'.foo() → ERROR: <input>:1:8: undeclared reference to 'foo' (in container '')
  'a'.contains(1) → ERROR: <input>:1:13: found no matching overload for 'contains' applied to 'string.(int)'
  Foo{a: 1} → ERROR: <input>:1:4: undeclared reference to 'Foo' (in container '')
  `),
  ).toEqual([]);
});

test("a key whose value is null exists", () => {
  expect(evaluateExample("object.a == null", { object: { a: null } })).toBe(true);
});

test("cel.bind evaluates its value on first use, and is available only if the environment enables it", () => {
  const environment = { variables: {}, functions: kubernetesFunctions, hasBind: true };
  const result = (expression: string) =>
    evaluateCel(compileCel(expression, environment).program!, {}, new CostBudget(100));
  expect(result("cel.bind(x, 1 / 0, true || x > 0)")).toBe(true);
  expect(result("cel.bind(x, [1].map(a, [2].map(b, a + b)), [10, 20].map(y, x[0][0] + y))")).toEqual([13n, 23n]);
  expect(evaluateExample("cel.bind(x, 1, x)")).toContain("undeclared reference to 'bind'");
});

describe("CEL limits", () => {
  const exhausted = "error: operation cancelled: actual cost limit exceeded";

  test("stops an expression that takes too long, and the expression cannot catch this", () => {
    const { program } = compileCel("[1, 2, 3].exists(x, true || x > 0)", {
      variables: {},
      functions: kubernetesFunctions,
    });
    expect(() => evaluateCel(program!, {}, new CostBudget(0))).toThrow(OutOfBudgetError);
    const many = "lists.range(1000)";
    expect(evaluateExample(`${many}.all(x, ${many}.all(y, ${many}.all(z, true))) || true`)).toBe(exhausted);
  });

  test("limits the size of strings and lists", () => {
    const doubled = (start: string, times: number) => `optional.of(${start})${".optMap(x, x + x)".repeat(times)}`;
    expect(evaluateExample(`${doubled("'aaaaaaaaaa'", 60)}.value().size()`)).toBe(exhausted);
    expect(evaluateExample(`${doubled("[1]", 60)}.value().size()`)).toBe(exhausted);
    const long = `lists.range(10000).map(x, 'a').join()`;
    expect(evaluateExample(`${long}.replace('a', ${long}).replace('a', ${long})`)).toBe(exhausted);
  });

  test("limits the work of computing a call's cost", () => {
    expect(evaluateExample(`optional.of(dyn(''))${".optMap(x, dyn([x, x]))".repeat(60)}.value().indexOf(1)`)).toBe(
      exhausted,
    );
  });

  test("rejects deep expressions but not long ones", () => {
    const tooDeep = "ERROR: <input>:1:251: expression recursion limit exceeded: 250";
    expect(evaluateExample("(".repeat(5000))).toBe(tooDeep);
    expect(evaluateExample(`${"[".repeat(5000)}${"]".repeat(5000)}`)).toBe(tooDeep);
    expect(evaluateExample(`1${" + 1".repeat(5000)}`)).toMatch(/recursion limit/);
    expect(evaluateExample(`a${".b".repeat(5000)}`)).toMatch(/recursion limit/);
    expect(evaluateExample(`true${" && true".repeat(5000)}`)).toBe(true);
    expect(evaluateExample(" ".repeat(100_001))).toMatch(/size exceeds limit: size: 100001, limit 100000/);
  });
});
