import { describe, expect, test } from "bun:test";
import type { ObjectMeta } from "#api/types/meta.v1.ts";
import { HostOwners, type RouteCertificate } from "../../api/routing/index.ts";
import {
  acmeSettings,
  certificateAnnotations,
  type HostCertificateInput,
  letsEncryptDirectoryUrl,
  requiredCertificates,
  acmeRetryMs,
  orderedHostsOf,
  renewalTimeMs,
} from "./host-certificates.ts";

const ownCa = "https://ca.internal/dir";
const nowMs = Date.parse("2026-06-01T00:00:00Z");
const named = (...hosts: string[]): RouteCertificate => ({
  owner: "Ingress n/web",
  namespace: "n",
  ownerNamespace: "n",
  secret: "own",
  hosts,
  isImplicit: false,
});
const implicit = (host: string): RouteCertificate => ({
  owner: "Ingress n/web",
  namespace: "n",
  ownerNamespace: "n",
  secret: `${host}-kubun-tls`,
  hosts: [host],
  isImplicit: true,
});
const madeBy = (issuer: string, notAfter: string, ...hosts: string[]): ObjectMeta => ({
  annotations: {
    [certificateAnnotations.issuer]: issuer,
    [certificateAnnotations.notAfter]: notAfter,
    [certificateAnnotations.hosts]: hosts.join(),
  },
});

function needs(certificates: RouteCertificate[], secret?: ObjectMeta, input: Partial<HostCertificateInput> = {}) {
  const ingress: ObjectMeta = { creationTimestamp: "2026-05-31T00:00:00Z" };
  const all = {
    certificates,
    secret: () => secret,
    acmeServer: undefined,
    caDomains: ["test"],
    owner: () => ingress,
    nowMs,
    owners: new HostOwners([], []),
    dnsBlockerOf: () => undefined,
    ...input,
  };
  return requiredCertificates(all).map(
    ({ certificate, issuer, blocker }) => `${certificate.hosts.join()} ${blocker ?? issuer}`,
  );
}

describe("a certificate is issued", () => {
  test("for a host that has none, through ACME if it is configured", () => {
    expect(needs([implicit("a.test")])).toEqual(["a.test cluster"]);
    expect(needs([implicit("a.test")], undefined, { acmeServer: ownCa })).toEqual(["a.test acme"]);
    expect(needs([named("*.a.test")], undefined, { acmeServer: ownCa })).toEqual(["*.a.test acme"]);
  });

  test("again 30 days before it expires, for additional hosts, and when ACME is enabled", () => {
    const secret = madeBy("cluster", "2026-07-02T00:00:00Z", "a.test");
    expect(needs([implicit("a.test")], secret)).toEqual([]);
    expect(needs([implicit("a.test")], secret, { nowMs: nowMs + 2 * 86_400_000 })).toEqual(["a.test cluster"]);
    expect(needs([named("a.test", "b.test")], secret)).toEqual(["a.test,b.test cluster"]);
    expect(needs([implicit("a.test")], secret, { acmeServer: ownCa })).toEqual(["a.test acme"]);
  });

  test("again after two thirds of a short lifetime, and not immediately", () => {
    const dayMs = 86_400_000;
    const { annotations: marks } = madeBy("acme", "2026-06-07T00:00:00Z", "a.test");
    const renewAt = new Date(renewalTimeMs(nowMs + 6 * dayMs, nowMs)).toISOString();
    const secret = { annotations: { ...marks, [certificateAnnotations.renewAt]: renewAt } };
    const after = (days: number) =>
      needs([implicit("a.test")], secret, { acmeServer: ownCa, nowMs: nowMs + days * dayMs });
    expect([after(0), after(3.9), after(4)]).toEqual([[], [], ["a.test acme"]]);
  });
});

describe("no certificate is issued", () => {
  test("to replace an externally managed certificate, existing or pending", () => {
    expect(needs([named("a.test")], {})).toEqual([]);
    const young = { creationTimestamp: "2026-05-31T23:59:50Z" };
    expect(needs([named("a.test")], undefined, { owner: () => young })).toEqual([]);
    const marked = {
      annotations: { "cert-manager.io/cluster-issuer": "x" },
      creationTimestamp: "2026-01-01T00:00:00Z",
    };
    expect(needs([named("a.test")], undefined, { owner: () => marked })).toEqual([]);
  });

  test("for a wildcard whose key would be valid for the host of another namespace", () => {
    const owners = new HostOwners([], [{ host: "shop.a.test", namespace: "shop", since: "" }]);
    expect(needs([named("*.a.test")], undefined, { owners })).toEqual([
      expect.stringContaining("valid for shop.a.test in the namespace shop"),
    ]);
  });

  test("by the cluster CA to replace an ACME wildcard when the leader has no DNS-01 zone for it", () => {
    const input = { acmeServer: ownCa, dnsBlockerOf: () => "no zone" };
    expect(needs([named("*.a.test")], madeBy("acme", "2026-08-01T00:00:00Z", "*.a.test"), input)).toEqual([]);
    expect(needs([named("*.a.test")], madeBy("acme", "2026-06-02T00:00:00Z", "*.a.test"), input)).toEqual([
      "*.a.test no zone",
    ]);
  });

  test("for a host that a wildcard covers", () => {
    const input = { secret: (key: string) => (key === "n/own" ? {} : undefined) };
    expect(needs([named("*.a.test"), implicit("x.a.test"), implicit("x.b.test")], undefined, input)).toEqual([
      "x.b.test cluster",
    ]);
  });
});

test("an email address enables Let's Encrypt", () => {
  expect(acmeSettings({})).toBeUndefined();
  expect(acmeSettings({ annotations: { [certificateAnnotations.email]: "a@b" } })).toEqual({
    email: "a@b",
    server: letsEncryptDirectoryUrl,
    signsPrivateNames: false,
  });
});

test("a certificate from another ACME server is replaced, but not one whose server is unknown", () => {
  const secret = madeBy("acme", "2027-01-01T00:00:00Z", "a.test");
  const from = (server: string) => ({
    annotations: { ...secret.annotations, [certificateAnnotations.server]: server },
  });
  const needsOf = (given: ObjectMeta) => needs([implicit("a.test")], given, { acmeServer: ownCa });
  expect([secret, from(ownCa), from("https://staging.example/dir")].map(needsOf)).toEqual([[], [], ["a.test acme"]]);
});

test("a private name never goes to a public CA", () => {
  const input = { acmeServer: letsEncryptDirectoryUrl };
  const secret = madeBy("cluster", "2027-01-01T00:00:00Z", "a.test", "a.example");
  expect(needs([implicit("a.test")], secret, input)).toEqual([]);
  expect(needs([implicit("a.example")], secret, input)).toEqual(["a.example acme"]);
  expect(needs([named("a.example", "a.test")], secret, input)[0]).toContain("no public CA signs for a.test");
});

test("another server gets a private name only on request, or if it has signed that name before", () => {
  const issuerOf = (host: string, made: "cluster" | "acme", input: Partial<HostCertificateInput> = {}) => {
    const secret = madeBy(made, "2026-06-02T00:00:00Z", host);
    return needs([implicit(host)], secret, { acmeServer: "https://ca.example/dir", ...input })[0]!.split(" ")[1];
  };
  expect([
    issuerOf("wiki.home.arpa", "cluster"),
    issuerOf("wiki.home.arpa", "cluster", { acmeServer: "https://127.0.0.1:14000/dir" }),
    issuerOf("a.test", "cluster"),
    issuerOf("wiki.localhost", "cluster", { signsPrivateNames: true }),
    issuerOf("wiki.home.arpa", "acme", { acmeServer: letsEncryptDirectoryUrl }),
  ]).toEqual(Array(5).fill("cluster"));
  expect(issuerOf("wiki.home.arpa", "cluster", { signsPrivateNames: true })).toBe("acme");
  expect(issuerOf("wiki.home.arpa", "acme")).toBe("acme");
});

test("an order leaves out the names that its wildcard covers", () => {
  const kept = ["*.example.com", "example.com", "a.b.example.com"];
  expect(orderedHostsOf([...kept, "www.example.com"])).toEqual(kept);
});

test("a host that fails for two years stays below the 1,152 failures at which Let's Encrypt pauses it", () => {
  const delaysMs = Array.from({ length: 1_151 }, (_, failures) => acmeRetryMs(failures));
  expect(delaysMs.reduce((sum, each) => sum + each)).toBeGreaterThan(730 * 86_400_000);
  expect(Math.max(...delaysMs.slice(0, 48))).toBe(3_600_000);
});
