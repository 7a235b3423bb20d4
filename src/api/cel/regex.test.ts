import { describe, expect, test } from "bun:test";
import { measureCpuTime } from "#test/support/cpu-time.ts";
import { CostBudget } from "./values.ts";
import { Regex } from "./regex.ts";

const plenty = (): CostBudget => new CostBudget(10_000_000);

/** The text of the first match. */
function find(pattern: string, text: string): string | undefined {
  const found = new Regex(pattern).find(text, 0, plenty());
  return found && text.slice(found.start, found.end);
}

function problem(pattern: string): string | undefined {
  try {
    new Regex(pattern);
    return undefined;
  } catch (error) {
    return (error as Error).message.replace("error parsing regexp: ", "");
  }
}

describe("regular expression syntax", () => {
  test.each([
    ["a|ab", "ab", "a"],
    ["(a|ab)(c|bcd)", "abcd", "abcd"],
    ["a+?", "aaa", "a"],
    ["a{2,3}", "aaaa", "aaa"],
    ["a{2,3}?", "aaaa", "aa"],
    ["a{,2}", "a{,2}", "a{,2}"],
    ["(?U)a+", "aaa", "a"],
    ["(?i)ÀB[c-d]", "xàbD", "àbD"],
    ["(?i:a)b", "Ab AB", "Ab"],
    ["^b", "a\nb", undefined],
    ["(?m)^b$", "a\nb\nc", "b"],
    ["a.c", "a\nc", undefined],
    ["(?s)a.c", "a\nc", "a\nc"],
    ["\\bfoo\\b", "afoo foo", "foo"],
    ["\\Bo", "o foo", "o"],
    ["[[:alpha:]_-]+", "12a_b-3", "a_b-"],
    ["[^\\d\\s]+", "1 ab", "ab"],
    ["[]a]+", "x]a]", "]a]"],
    ["[a-]+", "b-a", "-a"],
    ["\\p{Greek}+", "abγδ", "γδ"],
    ["\\pL\\PL", "a1", "a1"],
    ["[\\p{Lu}\\x{1F600}]+", "aB😀", "B😀"],
    [".", "😀", "😀"],
    ["\\Qa.b\\E+", "a.bbb", "a.bbb"],
    ["\\x41\\101\\t", "AA\t", "AA\t"],
    ["(?P<name>a)(?<other>b)", "ab", "ab"],
    ["(a*)*b", "aaab", "aaab"],
    ["\\Aab\\z", "ab", "ab"],
    ["", "abc", ""],
    // Loops with an empty body: JavaScript and Perl find other matches.
    ["(?:a??)+", "aaa", ""],
    ["(?:a*)+", "b", ""],
    ["(?:a|b??)+", "aba", "aba"],
    ["(?:|a)+", "aaa", ""],
    ["(?:(?:a{0,2}?)+)c", "aac", "aac"],
    ["(?:^)*a", "a", "a"],
    ["(?i)k+", "K\u212ak", "K\u212ak"],
    ["(?i)\u00df", "\u1e9e", "\u1e9e"],
  ] as const)("matches the pattern %s against %j", (pattern, text, expected) => {
    expect(find(pattern, text)).toBe(expected);
  });

  test.each([
    ["(", "missing closing ): `(`"],
    ["a)", "unexpected ): `a)`"],
    ["[a", "missing closing ]: `[a`"],
    ["*a", "missing argument to repetition operator: `*`"],
    ["a**", "invalid nested repetition operator: `**`"],
    ["a{1001}", "invalid repeat count: `{1001}`"],
    ["a{3,2}", "invalid repeat count: `{3,2}`"],
    ["[b-a]", "invalid character class range: `b-a`"],
    ["\\p{Elvish}", "invalid character class range: `\\p{Elvish}`"],
    ["a\\", "trailing backslash at end of expression: ``"],
    ["\\8", "invalid escape sequence: `\\8`"],
    ["(?=a)", "invalid or unsupported Perl syntax: `(?=`"],
    ["(?<!a)", "invalid named capture: `(?<!a)`"],
    ["(?P<n", "invalid named capture: `(?P<n`"],
    ["(a{100}){11}", "invalid repeat count: `{11}`"],
    ["(".repeat(1001) + ")".repeat(1001), `expression nests too deeply: \`${"(".repeat(1001) + ")".repeat(1001)}\``],
    ["(?:ab{3}){900}".repeat(9), `expression too large: \`${"(?:ab{3}){900}".repeat(9)}\``],
  ])("rejects %s", (pattern, message) => {
    expect(problem(pattern)).toBe(message);
  });
});

test("the cost of a match grows linearly with the text", () => {
  const cost = (length: number): number => {
    const budget = plenty();
    expect(new Regex("^(a+)+$").test(`${"a".repeat(length)}b`, budget)).toBe(false);
    return plenty().left - budget.left;
  };
  expect(cost(20_000) / cost(10_000)).toBeLessThan(2.1);
  expect(() => new Regex("(x+x+)+y").test("x".repeat(100_000), new CostBudget(1000))).toThrow("cost limit exceeded");
});

test("an evaluation is charged only once for compiling a pattern", () => {
  const budget = plenty();
  const cost = (pattern: string): number => {
    const before = budget.left;
    new Regex(pattern).test("", budget);
    return before - budget.left;
  };
  expect([cost("ab"), cost("ab"), cost("a{100}"), cost("\\pL")]).toEqual([20, 0, 1010, 1020]);
});

test.each([
  ["(?:[^ab]{1000}){1}|".repeat(2000)],
  ["\\Q(\\E(".repeat(10) + "a{100}".repeat(1000) + ")".repeat(10) + "{10}"],
  ["(?i)" + "[b-\u{10fff}]".repeat(1000)],
  ["[^\\pL\\pN]".repeat(1000)],
])("quickly rejects a pattern that would take seconds to compile: %.40s", (pattern) => {
  const cpuMs = measureCpuTime();
  expect(problem(pattern)).toStartWith("expression too large");
  expect(cpuMs()).toBeLessThan(1000);
});

test("matches input that overflows the DFA state table", () => {
  const regex = new Regex("(?:a|b)*a(?:a|b){300}[^ab]");
  const text = Array.from({ length: 5_000 }, (_, index) => ((index * index) % 7 < 3 ? "a" : "b")).join("");
  expect(regex.test(text, plenty())).toBe(false);
  expect(regex.test(`${text}a${"b".repeat(300)}c`, plenty())).toBe(true);
});
