import { describe, expect, test } from "bun:test";
import type { RequestedCertificate } from "#api/index.ts";
import type { CertificateSigningRequest, KeyUsage } from "#api/types/certificates.v1.ts";
import type { Node } from "#api/types/core.v1.ts";
import { liveMeta } from "#test/support/live-objects.ts";
import {
  isAwaitingSigning,
  clientApprovals,
  csrExpiryMs,
  isValidServingCsr,
  signingProblem,
  manualApprovalReason,
  csrDurationSecondsOf,
} from "./plan.ts";

const requested = (of: Partial<RequestedCertificate> = {}): RequestedCertificate => ({
  commonName: "system:node:n1",
  organizations: ["system:nodes"],
  dnsNames: [],
  ipAddresses: [],
  hasOtherNames: false,
  publicKey: "key-1",
  ...of,
});
const serving = requested({ dnsNames: ["n1"], ipAddresses: ["192.0.2.1"] });
const request = (signer: string, usages: KeyUsage[], of: object = {}): CertificateSigningRequest => ({
  metadata: liveMeta({ name: "r", creationTimestamp: "2026-01-01T00:00:00Z" }),
  spec: { request: "", signerName: `kubernetes.io/${signer}`, usages, username: "system:node:n1", ...of },
});
const client = (of: object = {}) => request("kube-apiserver-client-kubelet", ["digital signature", "client auth"], of);
const server = (of: object = {}) => request("kubelet-serving", ["digital signature", "server auth"], of);

describe("a signer", () => {
  test.each<[string, CertificateSigningRequest, RequestedCertificate, string | undefined]>([
    ["accepts a kubelet client request", client(), requested(), undefined],
    [
      "rejects other organizations",
      client(),
      requested({ organizations: ["system:nodes", "system:masters"] }),
      "subject organization is not system:nodes",
    ],
    [
      "rejects other common names",
      client(),
      requested({ commonName: "jane" }),
      "subject common name does not begin with system:node:",
    ],
    ["rejects subject alternative names in a client request", client(), serving, "DNS subjectAltNames are not allowed"],
    [
      "rejects server usages in a client request",
      client({ usages: ["digital signature", "client auth", "server auth"] }),
      requested(),
      'usages may not contain "server auth"',
    ],
    [
      "rejects a client request without the client auth usage",
      client({ usages: ["digital signature"] }),
      requested(),
      'usages did not contain "client auth"',
    ],
    ["accepts a kubelet serving request", server(), serving, undefined],
    [
      "rejects a serving request for another node",
      server({ username: "system:node:n2" }),
      serving,
      "subject common name does not match the requesting node",
    ],
    ["rejects a serving request without a name", server(), requested(), "DNS or IP subjectAltName is required"],
    [
      "rejects a serving request with a URI",
      server(),
      { ...serving, hasOtherNames: true },
      "Email and URI subjectAltNames are not allowed",
    ],
    [
      "accepts an ordinary client request",
      request("kube-apiserver-client", ["client auth"]),
      requested({ commonName: "jane", organizations: ["dev"] }),
      undefined,
    ],
    [
      "rejects an ordinary client request with server usages",
      request("kube-apiserver-client", ["client auth", "server auth"]),
      requested(),
      'usages may not contain "server auth"',
    ],
  ])("%s", (_, of, names, problem) => {
    expect(signingProblem(of, names)).toBe(problem as string);
  });
});

test("a node client CSR requires the nodeclient permission, or selfnodeclient for the node's own request", () => {
  const subresources = (of: CertificateSigningRequest, names = requested()) =>
    clientApprovals(of, names).map(({ subresource }) => subresource);
  expect(subresources(client())).toEqual(["selfnodeclient", "nodeclient"]);
  expect(subresources(client({ username: "system:bootstrap:abc" }))).toEqual(["nodeclient"]);
  expect(subresources(client(), requested({ organizations: ["system:masters"] }))).toEqual([]);
  expect(subresources(server(), serving)).toEqual([]);
});

test("a kubelet serving CSR may request only the SANs listed in its Node", () => {
  const node: Node = {
    metadata: liveMeta({ name: "n1" }),
    status: {
      addresses: [
        { type: "InternalIP", address: "192.0.2.1" },
        { type: "Hostname", address: "host" },
      ],
    },
  };
  const other = (address: string): Node => ({
    metadata: liveMeta({ name: "n2" }),
    status: { addresses: [{ type: "InternalDNS", address }] },
  });
  expect(isValidServingCsr(server(), serving, [node])).toBe(true);
  expect(isValidServingCsr(server(), { ...serving, dnsNames: ["n1", "host"] }, [node, other("x")])).toBe(true);
  expect(isValidServingCsr(server(), { ...serving, dnsNames: ["kubernetes"] }, [node])).toBe(false);
  expect(isValidServingCsr(server(), { ...serving, ipAddresses: ["192.0.2.2"] }, [node])).toBe(false);
  expect(isValidServingCsr(server(), serving, [])).toBe(false);
  expect(isValidServingCsr(server(), serving, [{ ...node, metadata: liveMeta({ name: "n2" }) }])).toBe(false);
});

test("a node cannot obtain a serving certificate for another node's name or address by editing its own status", () => {
  const claiming = (address: string): Node => ({
    metadata: liveMeta({ name: "n1" }),
    status: { addresses: [{ type: "Hostname", address }] },
  });
  const victim: Node = {
    metadata: liveMeta({ name: "n2" }),
    status: { addresses: [{ type: "InternalIP", address: "192.0.2.2" }] },
  };
  const wants = (names: Partial<RequestedCertificate>) => ({ ...requested(), ...names });
  expect(isValidServingCsr(server(), wants({ dnsNames: ["n2"] }), [claiming("n2"), victim])).toBe(false);
  expect(isValidServingCsr(server(), wants({ ipAddresses: ["192.0.2.2"] }), [claiming("192.0.2.2"), victim])).toBe(
    false,
  );
  expect(isValidServingCsr(server(), wants({ dnsNames: ["n3"] }), [claiming("n3"), victim])).toBe(true);
});

test("another requester can obtain a node's certificate only while the node name is unused", () => {
  const joining = client({ username: "system:bootstrap:abc" });
  const free = { nodes: new Set<string>(), requests: [joining] };
  expect(manualApprovalReason(joining, requested(), free)).toBeUndefined();
  expect(manualApprovalReason(joining, requested(), { ...free, nodes: new Set(["n1"]) })).toBe(
    "a Node named n1 already exists",
  );
  expect(manualApprovalReason(client(), requested(), { ...free, nodes: new Set(["n1"]) })).toBeUndefined();
});

describe("a CSR", () => {
  const condition = (type: string) => ({ type, status: "True", lastUpdateTime: "2026-01-01T02:00:00Z" });
  const decided = (...types: string[]): CertificateSigningRequest => ({
    ...client(),
    status: { conditions: types.map(condition) },
  });

  test.each([
    [["Approved"], true],
    [["Approved", "Denied"], false],
    [["Approved", "Failed"], false],
    [[], false],
  ])("with %p needs signing: %p", (types, expected) => {
    expect(isAwaitingSigning(decided(...types))).toBe(expected);
  });

  test("for another signer is ignored", () => {
    const theirs = { ...decided("Approved"), spec: { ...client().spec, signerName: "example.com/x" } };
    expect(isAwaitingSigning(theirs)).toBe(false);
  });

  test("yields a certificate valid for between ten minutes and one year", () => {
    expect(
      [60, 3600, 10 ** 9, undefined].map((expirationSeconds) => csrDurationSecondsOf(client({ expirationSeconds }))),
    ).toEqual([600, 3600, 31_536_000, 31_536_000]);
  });

  test("expires an hour after approval or denial, or a day after its creation", () => {
    expect(csrExpiryMs(decided("Denied"))).toBe(Date.UTC(2026, 0, 1, 3));
    expect(csrExpiryMs(client())).toBe(Date.UTC(2026, 0, 2));
  });

  test("is kept for a day while awaiting signing", () => {
    expect(csrExpiryMs(decided("Approved"))).toBe(Date.UTC(2026, 0, 2, 2));
  });
});
