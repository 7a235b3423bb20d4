import { describe, expect, test } from "bun:test";
import type { KnownCa, NodeCertificate } from "#store/cluster/index.ts";
import { parseReport } from "./certificate-report.ts";

const authority: KnownCa = { name: "ca", fingerprint: "f", notAfterMs: 2, signing: true };
const certificate: NodeCertificate = {
  name: "kubelet",
  authority: "ca",
  issuer: "f",
  isPublished: false,
  commonName: "system:node:w1",
  names: ["w1"],
  notBeforeMs: 1,
  notAfterMs: 2,
};
const report = { node: "w1", authorities: [authority], certificates: [certificate] };

test("a node's report is stored unchanged, under the sender's name", () => {
  expect(parseReport("w1", { ...report, node: "other", more: 1 } as object)).toEqual(report);
});

test("a problem is cut, and has no control characters", () => {
  const { problem } = parseReport("w1", { ...report, problem: `no\n\u001B[2J${"x".repeat(5_000)}` })!;
  expect(problem).toStartWith("no [2Jxxx");
  expect(problem!.length).toBeLessThanOrEqual(1_000);
});

describe("refuses", () => {
  const wrong: readonly (readonly [string, object])[] = [
    ["no lists", {}],
    ["an empty element", { certificates: [null] }],
    ["an unknown authority", { authorities: [{ ...authority, name: "toString" }] }],
    ["a time that is none", { certificates: [{ ...certificate, notAfterMs: "soon" }] }],
    ["a time beyond the calendar", { authorities: [{ ...authority, notAfterMs: 1e300 }] }],
    ["names that are no list", { certificates: [{ ...certificate, names: "w1" }] }],
    ["commands for a terminal", { certificates: [{ ...certificate, names: ["\u001B[2J"] }] }],
    ["a problem that is no text", { problem: {} }],
  ];
  test.each(wrong)("%s", (what, change) => {
    expect(parseReport("w1", what === "no lists" ? {} : { ...report, ...change })).toBeUndefined();
  });
});
