import { expect, test } from "bun:test";
import { envFileValue } from "./env-file.ts";

test.each([
  ["A='1'", "1"],
  ["# A='0'\n\n  A='$x \\n # y' # note\nA='2'", "$x \\n # y"],
  ["B='one\nA=two'\r\nA='three\nfour'\n", "three\nfour"],
  ["A= '1'", ""],
  ["AB='1'\n", undefined],
])("the value of A in %j is %j", (text, value) => {
  expect(envFileValue(text, "A")).toBe(value);
});

test.each(["A=1", "A ='1'", "='1'", "A='1", "A='1' more", 'A="1"', "A"])("%j is refused, and not quoted", (line) => {
  expect(() => envFileValue(`B='secret'\n${line}`, "A")).toThrow(/^couldn't parse env file: line 2 must have/);
});
