import { describe, expect, test } from "bun:test";
import * as fc from "fast-check";
import { parseJson } from "#lib/base/index.ts";
import { DecodeError } from "./errors.ts";
import { dumpYaml, parseYaml, parseYamlDocuments } from "./yaml.ts";

describe("YAML scalars", () => {
  const cases: [text: string, value: unknown][] = [
    ["0644", 420],
    ["0o17", 15],
    ["0x1F", 31],
    ["0b11", 3],
    ["-012", -10],
    ["1_000", 1000],
    ["+1", 1],
    ["08", 8],
    ["1e3", 1000],
    ["1.", 1],
    [".5", 0.5],
    ["1:30", "1:30"],
    ["2001-01-01", "2001-01-01"],
    ["2001-01-01T00:00:00Z", "2001-01-01T00:00:00Z"],
    ["yes", true],
    ["Off", false],
    ["y", true],
    ["N", false],
    ["truE", "truE"],
    ["~", null],
    ["Null", null],
    ['"0644"', "0644"],
    ["'yes'", "yes"],
    ["=", "="],
    ["1.2.3", "1.2.3"],
    ["0x", "0x"],
    ["0X1f", 31],
    ["0x52908400098527886E0F7030069857D2", "0x52908400098527886E0F7030069857D2"],
    ["._1", "._1"],
    ["!!binary aGk=", "hi"],
    ["!custom 1", "1"],
    ['!!int "1"', 1],
  ];
  test.each(cases)("parses %s", (text, value) => expect(parseYaml(`a: ${text}`).value).toEqual({ a: value }));

  test("keys become strings", () => {
    expect(parseYaml("on: 1\n0x10: 2\n1.5: 3\n").value).toEqual({ true: 1, 16: 2, 1.5: 3 });
  });
});

describe("syntax that only Go's parser accepts", () => {
  const cases: [name: string, text: string, value: unknown][] = [
    ["a closing bracket below its key", 'a: {\n  b: "c"\n}', { b: "c" }],
    ["list items without indentation", "a: [\nb\nc,\n\td]", ["b c", "d"]],
    ["a quoted string without indentation", "a: '{\n\"x\": 1\n}'", '{ "x": 1 }'],
    ["a dash and a colon in a list", "a: [host:, -]", ["host:", "-"]],
    ["a comment right after a quote", 'a: "b"# c', "b"],
    ["a comment right after a block header", "a: |-# c\n  b", "b"],
    ["a block header below its key", "a:\n|-\n  b", "b"],
    ["a block header below an item's anchor", "a:\n- &x\n|-\n  b", ["b"]],
    ["a comment after a block of spaces", "a: |-\n    \n  # c", ""],
    ["a key with an anchor and a tag", "a:\n  &k !!str b: c\n  d: *k", { b: "c", d: "b" }],
    ["an escaped single quote", 'a: "\\\'"', "'"],
    ["an empty line after an escaped line break", 'a: "b\\\n\n  c"', "b\nc"],
    ["an alias as a key", "a:\n  b: &k c\n  *k: d", { b: "c", c: "d" }],
    ["a merge key, which overwrites earlier keys", "a: {b: 1, <<: [{b: 2}, {b: 3}]}", { b: 2 }],
  ];
  test.each(cases)("parses %s", (_, text, a) => expect(parseYaml(text).value).toEqual({ a }));

  test("only kubectl terminates the last line of a block scalar", () => {
    expect([parseYaml("a: |\n b").value, ...parseYamlDocuments("a: |\n b")]).toEqual([{ a: "b" }, { a: "b\n" }]);
  });

  test.each(['{"a": 1}\n{"a": 2}', '{"a":1}{"a":2}', "a: 1\n---# next\na: 2"])("%j has two documents", (text) => {
    expect(parseYamlDocuments(text)).toEqual([{ a: 1 }, { a: 2 }]);
  });
});

test("a request body uses the first YAML document, and a manifest uses all non-empty documents", () => {
  const text = "a: 1\n---\n---\n# nothing\n---\nb: 2\n";
  expect(parseYaml(text).value).toEqual({ a: 1 });
  expect(parseYamlDocuments(text)).toEqual([{ a: 1 }, { b: 2 }]);
  expect(parseYamlDocuments("")).toEqual([]);
});

test("accepts JSON", () => expect(parseYamlDocuments('{"a": [1, "b", null]}')).toEqual([{ a: [1, "b", null] }]));

test("merge keys do not count as duplicate keys", () => {
  const text = "base: &base {p: 1, q: 1}\nb:\n  <<: *base\n  p: 2\n";
  expect(parseYaml(text)).toEqual({ value: { base: { p: 1, q: 1 }, b: { p: 2, q: 1 } }, problems: [] });
});

test("aliases are copied", () => {
  const { value } = parseYaml("a: &a {x: 1}\nb: *a\n") as { value: Record<string, { x: number }> };
  value["a"]!.x = 2;
  expect(value["b"]).toEqual({ x: 1 });
});

describe("YAML errors", () => {
  const laughs = `a: &a [x,x,x,x,x,x,x,x,x,x]\n${"bcdefgh"
    .split("")
    .map((name, index) => `${name}: &${name} [${Array.from({ length: 10 }, () => `*${"abcdefg"[index]}`).join()}]\n`)
    .join("")}`;
  const cases: [name: string, text: string, message: RegExp][] = [
    ["bad indentation", "a:\n  b: 1\n c: 2\n", /^error converting YAML to JSON: yaml: line 3: /],
    ["a mapping in a value", "a: b: c\n", /yaml: line 1: /],
    ["aliases that grow exponentially", laughs, /excessive aliasing/],
    ["aliases of a long text", `a: &a ${"x".repeat(100_000)}\nb: [${"*a,".repeat(100)}]\n`, /excessive aliasing/],
    ["aliases of a long key", `a: &a {${"x".repeat(1_000)}: 1}\nb: [${"*a,".repeat(5_000)}]\n`, /excessive aliasing/],
    ["recursive aliases", "a: &a [*a]\n", /contains itself/],
    ["numbers that JSON does not have", "a: .nan\n", /unsupported value/],
    ["a missing quote", 'a: "b\nc: "d: e\n', /yaml: line 2: /],
    ["tabs", "a:\n\tb: 1\n", /yaml: line 2: /],
  ];
  test.each(cases)("rejects %s", (_, text, message) => {
    try {
      parseYaml(text);
    } catch (error) {
      expect(error).toBeInstanceOf(DecodeError);
      expect((error as Error).message).toMatch(message);
      return;
    }
    expect.unreachable();
  });
});

describe("YAML output", () => {
  test("matches kubectl's format", () => {
    const value = {
      kind: "X",
      apiVersion: "v1",
      list: [{ b: 1, a: "yes" }],
      empty: {},
      none: [],
      text: "a\nb\n",
      u: undefined,
    };
    expect(dumpYaml(value)).toBe(
      'apiVersion: v1\nempty: {}\nkind: X\nlist:\n- a: "yes"\n  b: 1\nnone: []\ntext: |\n  a\n  b\n',
    );
  });

  test("round-trips", async () => {
    const tricky = fc.constantFrom(
      "0644",
      "1:30",
      "yes",
      "N",
      "null",
      "~",
      "",
      " x",
      "0x1f",
      "0X1F",
      "<<",
      "1e3",
      "- a",
      "a: b",
      "#",
      "2001-01-01",
      "é\n",
      "\t",
      "1_000",
      "08",
      "*a",
      "&a",
      "!x",
      "%",
    );
    const json = fc.jsonValue({ maxDepth: 4, stringUnit: "grapheme" });
    await fc.assert(
      fc.property(json, fc.dictionary(tricky, tricky), (value, texts) => {
        const document = JSON.parse(JSON.stringify({ value, texts }), (key, each: unknown) =>
          key === "__proto__" ? undefined : Object.is(each, -0) ? 0 : each,
        ) as object;
        expect(parseYaml(dumpYaml(document)).value).toEqual(parseJson(JSON.stringify(document)));
      }),
      { numRuns: 500 },
    );
  });
});

test("writes the deepest objects and the long lists that the API can return", () => {
  const deep = JSON.parse(`${'{"a":'.repeat(999)}1${"}".repeat(999)}`);
  expect(dumpYaml(deep)).toEndWith("a: 1\n");
  const items = Array.from({ length: 21 }, () => "x".repeat(1_000_000));
  expect(dumpYaml({ items }).length).toBeGreaterThan(21_000_000);
});
