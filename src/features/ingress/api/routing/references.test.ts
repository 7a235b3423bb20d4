import { expect, test } from "bun:test";
import { validateReferencedData } from "./references.ts";

const headersOf = (length: number, value = "v") => Array.from({ length }, (_, index) => [`h${index}`, value] as const);

test.each([
  ["100 headers", headersOf(100), true],
  ["101 headers", headersOf(101), false],
  ["a header of 32 KiB", headersOf(1, "v".repeat(32 * 1024)), false],
])("the limit on the headers that a route adds is applied to %s", (_, headers, isValid) => {
  const lines = headers.map((each) => each.join(": ")).join("\n");
  const problems = [
    validateReferencedData("headers", Object.fromEntries(headers)),
    validateReferencedData("requestHeaders", { "request-headers": lines }),
  ];
  expect(problems).toEqual(isValid ? [undefined, undefined] : problems.map(() => expect.stringContaining("100")));
});
