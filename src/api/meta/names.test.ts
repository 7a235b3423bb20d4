import { expect, test } from "bun:test";
import * as fc from "fast-check";
import * as names from "./names.ts";

const long = (length: number): string => "a".repeat(length);
const label1123 =
  "a lowercase RFC 1123 label must consist of lower case alphanumeric characters or '-', and must start and end with an alphanumeric character (e.g. 'my-name',  or '123-abc', regex used for validation is '[a-z0-9]([-a-z0-9]*[a-z0-9])?')";
const keyName =
  "name part must consist of alphanumeric characters, '-', '_' or '.', and must start and end with an alphanumeric character (e.g. 'MyName',  or 'my.name',  or '123-abc', regex used for validation is '([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9]')";

test.each([
  ["checkDns1123Label", "a-1", []],
  ["checkDns1123Label", "A", [label1123]],
  ["checkDns1123Label", "a.b", ["must not contain dots"]],
  ["checkDns1123Label", long(64), ["must be no more than 63 characters"]],
  ["checkDns1123Subdomain", "a.b-c.d", []],
  ["checkDns1123Subdomain", `${long(253)}`, []],
  ["checkDns1123Subdomain", long(254), ["must be no more than 253 characters"]],
  ["checkDns1035Label", "a1", []],
  ["checkQualifiedName", "example.com/My.Name_1", []],
  ["checkQualifiedName", "/x", ["prefix part must be non-empty"]],
  ["checkQualifiedName", "x/", ["name part must be non-empty", keyName]],
  ["checkQualifiedName", long(64), ["name part must be no more than 63 bytes"]],
  ["checkLabelValue", "", []],
  ["checkLabelValue", long(64), ["must be no more than 63 bytes"]],
  ["checkConfigMapKey", "..data", ["must not start with '..'"]],
  ["checkConfigMapKey", "..", ["must not be '..'"]],
  ["checkConfigMapKey", ".", ["must not be '.'"]],
  ["checkConfigMapKey", ".profile", []],
  ["checkEnvironmentName", "A B/ü".slice(0, 3), []],
  [
    "checkEnvironmentName",
    "A=B",
    ["a valid environment variable name must consist only of printable ASCII characters other than '='"],
  ],
  ["checkEnvironmentName", "", ["environment variable name must be non-empty"]],
  ["checkPortName", "http-2", []],
  ["checkPortName", "80", ["must contain at least one letter (a-z)"]],
  ["checkPortName", "a--b", ["must not contain consecutive hyphens"]],
  ["checkPortName", "-a", ["must not begin or end with a hyphen"]],
  ["checkPortName", long(16), ["must be no more than 15 characters"]],
  ["checkPercent", "25%", []],
] as const)("%s(%p) returns the expected validation errors", (check, value, messages) => {
  expect((names[check] as (text: string) => string[])(value)).toEqual([...messages]);
});

test("the error for a qualified name with two slashes explains the format", () => {
  expect(names.checkQualifiedName("a/b/c")).toEqual([
    `a valid label key ${keyName.slice("name part ".length)} with an optional DNS subdomain prefix and '/' (e.g. 'example.com/MyName')`,
  ]);
});

test("range validation rejects out-of-range numbers", () => {
  expect(names.checkPortNumber(0)).toEqual(["must be between 1 and 65535, inclusive"]);
  expect(names.checkPortNumber(65535)).toEqual([]);
  expect(names.checkUserId(-1)).toEqual(["must be between 0 and 2147483647, inclusive"]);
});

test("lengths are measured in UTF-8 bytes", async () => {
  await fc.assert(
    fc.property(fc.string({ unit: "binary" }), (text) =>
      expect(names.byteLength(text)).toBe(Buffer.byteLength(text, "utf8")),
    ),
  );
});

test("generateName can end with a dash", () => {
  expect(names.checkDns1123Label(names.maskTrailingDash("web-"))).toEqual([]);
  expect(names.checkDns1123Label(names.maskTrailingDash("-"))).not.toEqual([]);
});
