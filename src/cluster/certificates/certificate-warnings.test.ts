import { expect, test } from "bun:test";
import type { NodeCertificate, NodeCertificates } from "#store/cluster/index.ts";
import { certificateWarnings } from "./certificate-warnings.ts";

const dayMs = 86_400_000;
const nowMs = Date.UTC(2027, 0, 1);

function check(
  days: { readonly start?: number; readonly end?: number; readonly authority?: number },
  problem?: string,
) {
  const { start = -10, end = 355, authority = 9_000 } = days;
  const time = (day: number): number => nowMs + day * dayMs;
  const certificate: NodeCertificate = {
    name: "kubelet",
    authority: "ca",
    issuer: "x",
    isPublished: false,
    commonName: "",
    names: [],
    notBeforeMs: time(start),
    notAfterMs: time(end),
  };
  const node: NodeCertificates = {
    node: "w1",
    certificates: [certificate],
    authorities: [
      { name: "ca", fingerprint: "x", notAfterMs: time(authority), signing: true },
      { name: "service-account", fingerprint: "y", notAfterMs: 0, signing: true },
    ],
    ...(problem === undefined ? {} : { problem }),
  };
  return certificateWarnings(node, nowMs).map(({ reason, message }) => `${reason}: ${message}`);
}

test("certificates that are renewed in time cause no warning", () => {
  expect([check({}), check({ end: 50 })]).toEqual([[], []]);
});

test("a certificate that should have been renewed is reported with its expiry date", () => {
  const advice = "and w1 has not renewed them; it renews them when it is running and can reach a server";
  expect(check({ end: 31 })).toEqual([`CertificateExpiring: kubelet: expiring on 2027-02-01, ${advice}`]);
  expect(check({ end: -1 })).toEqual([`CertificateExpiring: kubelet: expired on 2026-12-31, ${advice}`]);
});

test("wrong clocks, failed renewals and expiring CAs are reported", () => {
  expect(check({ start: 1, authority: 200 }, "no server answers")).toEqual([
    "CertificateRenewalFailed: no server answers",
    "CertificateNotYetValid: kubelet: not valid yet; check the nodes' clocks",
    'CaExpiring: ca: expiring on 2027-07-20; rotate with "agent certs rotate --ca"',
  ]);
});
