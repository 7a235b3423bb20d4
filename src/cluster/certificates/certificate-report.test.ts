import { describe, expect, test } from "bun:test";
import type { KnownCa, NodeCertificate } from "#store/cluster/index.ts";
import { parseCertificateReport } from "./certificate-report.ts";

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
  expect(parseCertificateReport("w1", { ...report, node: "other", more: 1 } as object)).toEqual(report);
});

test("a problem message is truncated and stripped of control characters", () => {
  const { problem } = parseCertificateReport("w1", { ...report, problem: `no\n\u001B[2J${"x".repeat(5_000)}` })!;
  expect(problem).toStartWith("no [2Jxxx");
  expect(problem!.length).toBeLessThanOrEqual(1_000);
});

describe("a certificate report is rejected with", () => {
  const wrong: readonly (readonly [string, object])[] = [
    ["no lists", {}],
    ["an empty element", { certificates: [null] }],
    ["an unknown CA", { authorities: [{ ...authority, name: "toString" }] }],
    ["an invalid time", { certificates: [{ ...certificate, notAfterMs: "soon" }] }],
    ["an out-of-range time", { authorities: [{ ...authority, notAfterMs: 1e300 }] }],
    ["names that are not a list", { certificates: [{ ...certificate, names: "w1" }] }],
    ["terminal escape sequences", { certificates: [{ ...certificate, names: ["\u001B[2J"] }] }],
    ["a problem that is not a string", { problem: {} }],
  ];
  test.each(wrong)("%s", (what, change) => {
    expect(parseCertificateReport("w1", what === "no lists" ? {} : { ...report, ...change })).toBeUndefined();
  });
});
