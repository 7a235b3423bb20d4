import { expect, test } from "bun:test";
import { cidrsOf } from "#lib/base/index.ts";
import { createCa, issueCertificate } from "#lib/pki/index.ts";
import type { NodeRecord } from "#store/cluster/index.ts";
import { isReservedDnsName, rejectReservedSans, servingCertificateSans } from "./kubelet-names.ts";

const serviceCidrs = cidrsOf("10.43.0.0/16,fd00:43::/112");

test("API server and Service DNS names are reserved and cannot be node names", () => {
  const names = ["kubernetes", "kubernetes.default", "kubernetes.default.svc", "kubernetes.default.svc.cluster.local"];
  for (const name of [...names, "localhost", "web.shop.svc"])
    expect([name, isReservedDnsName(name)]).toEqual([name, true]);
  for (const name of ["kubernetes-1", "n1", "svc1.example.com"])
    expect([name, isReservedDnsName(name)]).toEqual([name, false]);
});

test("a kubelet certificate includes only its own node's address", () => {
  const server = { name: "m1", address: "10.0.0.1", endpoint: "10.0.1.1" } as NodeRecord;
  const cluster = { nodes: [server], serviceCidrs };
  const addressesOf = (address: string, name = "w1") => servingCertificateSans({ name, address }, cluster).ipAddresses;
  expect(addressesOf("10.0.0.9")).toEqual(["10.0.0.9"]);
  expect(addressesOf("2001:db8::9")).toEqual(["2001:db8::9"]);
  expect(addressesOf("10.0.0.1", "m1")).toEqual(["10.0.0.1"]);
  for (const foreign of [
    "10.0.0.1",
    "10.0.1.1",
    "10.43.0.1",
    "FD00:43:0::1",
    "::ffff:a2b:1",
    "::ffff:10.0.0.1",
    "example.com",
    "",
  ]) {
    expect([foreign, addressesOf(foreign)]).toEqual([foreign, []]);
  }
});

test("a CSR is denied for a name or address of the API server", async () => {
  const validity = { nowMs: Date.now(), validDays: 1 };
  const authority = await createCa({ commonName: "kubelets", ...validity });
  const check = async (names: { readonly dnsNames?: string[]; readonly ipAddresses?: string[] }) => {
    const request = { commonName: "system:node:w1", usages: ["server"] as const, ...names, ...validity };
    const { certificate } = await issueCertificate(authority, request);
    return rejectReservedSans(certificate, serviceCidrs) === certificate;
  };
  expect(await check({ dnsNames: ["w1"], ipAddresses: ["10.0.0.9", "fd00::1"] })).toBe(true);
  await expect(check({ dnsNames: ["w1", "kubernetes.default.svc"] })).rejects.toThrow("cannot serve as kubernetes");
  for (const name of ["Kubernetes.Default.SVC", "*.default", "kubernetes.default.", "W2"])
    await expect(check({ dnsNames: [name] })).rejects.toThrow(`cannot serve as ${name}`);
  await expect(check({ dnsNames: ["w1"], ipAddresses: ["10.0.0.9", "10.43.0.1"] })).rejects.toThrow("as 10.43.0.1");
});
