/**
 * Kubelet certificates from CertificateSigningRequests must become invalid when their key is removed, before they
 * expire.
 */
import { expect, test } from "bun:test";
import type { UserInfo } from "#apiserver/index.ts";
import { newKeyAndCsr, type RequestOptions, type Subject } from "../../support/certificate-request.ts";
import { startServer, type TestServer } from "./harness.ts";

const path = "/apis/certificates.k8s.io/v1/certificatesigningrequests";
const certificate = btoa("-----BEGIN CERTIFICATE-----\nMA==\n-----END CERTIFICATE-----\n");
const subject: Subject = [{ O: ["system:nodes"] }, { CN: ["system:node:n1"] }];
const kubelet: UserInfo = { username: "system:node:n1", groups: ["system:nodes"] };

/** Requests and issues a certificate as `user`. Returns the user that it identifies. */
async function issue(api: TestServer, user: UserInfo, options: Partial<RequestOptions> = {}): Promise<UserInfo> {
  const of = { name: crypto.randomUUID(), subject, signer: "kube-apiserver-client-kubelet", ...options };
  const { request, publicKey } = await newKeyAndCsr(of);
  const created = await api.call("POST", path, request, {
    user: { ...user, groups: [...user.groups, "system:masters"] },
  });
  expect(created.code).toBe(201);
  const conditions = [{ type: "Approved", status: "True", reason: "Test", message: "" }];
  const approved = await api.call("PUT", `${path}/${of.name}/approval`, { ...created.body, status: { conditions } });
  const signed = { ...approved.body, status: { ...approved.body.status, certificate } };
  expect((await api.call("PUT", `${path}/${of.name}/status`, signed)).code).toBe(200);
  return { ...kubelet, publicKey } as UserInfo;
}

const codeFor = async (api: TestServer, user: UserInfo) =>
  (await api.call("GET", "/api/v1/nodes/n1", undefined, { user })).code;

test("a kubelet can use its certificate until its Node is deleted", async () => {
  await using api = await startServer();
  const user = await issue(api, { username: "system:bootstrap:abcdef", groups: [] });
  expect((await api.call("POST", "/api/v1/nodes", { metadata: { name: "n1" } }, { user })).code).toBe(201);
  expect(await codeFor(api, user)).toBe(200);
  await api.call("DELETE", "/api/v1/nodes/n1");
  const { code, body } = await api.call("POST", "/api/v1/nodes", { metadata: { name: "n1" } }, { user });
  expect([code, body.message]).toEqual([401, "the client certificate was revoked"]);
});

test("a renewal keeps the previous keys valid for a while, but a CSR from another requester revokes them", async () => {
  await using api = await startServer();
  const first = await issue(api, { username: "system:bootstrap:abcdef", groups: [] });
  const renewed = await issue(api, kubelet);
  expect([await codeFor(api, first), await codeFor(api, renewed)]).toEqual([404, 404]);
  const other = await issue(api, { username: "system:bootstrap:other", groups: [] });
  expect([await codeFor(api, first), await codeFor(api, renewed), await codeFor(api, other)]).toEqual([401, 401, 404]);
  let last = await issue(api, kubelet);
  for (let times = 0; times < 4; times++) last = await issue(api, kubelet);
  expect([await codeFor(api, other), await codeFor(api, last)]).toEqual([401, 404]);
});

test("a renewal that is signed after the Node was deleted does not restore its access", async () => {
  await using api = await startServer();
  const first = await issue(api, { username: "system:bootstrap:abcdef", groups: [] });
  expect((await api.call("POST", "/api/v1/nodes", { metadata: { name: "n1" } }, { user: first })).code).toBe(201);
  await api.call("DELETE", "/api/v1/nodes/n1");
  expect(await codeFor(api, await issue(api, kubelet))).toBe(401);
});

test("a node certificate that was not issued through a client CSR is rejected", async () => {
  await using api = await startServer();
  const user = { ...kubelet, publicKey: "-----BEGIN PUBLIC KEY-----\nAAAA\n-----END PUBLIC KEY-----\n" } as UserInfo;
  expect(await codeFor(api, user)).toBe(401);
  // A certificate from the serving signer is not valid for clients.
  await issue(api, kubelet, { signer: "kubelet-serving", usages: ["digital signature", "server auth"] });
  expect(await codeFor(api, user)).toBe(401);
});

test("no CSR grants the groups of cluster components", async () => {
  await using api = await startServer();
  for (const group of ["kubun:servers", "kubun:node:m1", "system:masters"]) {
    const names: Subject = [{ O: ["system:nodes", group] }, { CN: ["system:node:m1"] }];
    const { request } = await newKeyAndCsr({ name: "x", subject: names, signer: "kube-apiserver-client" });
    const { code, body } = await api.call("POST", path, request);
    expect([code, body.message]).toEqual([403, expect.stringContaining(`signer with ${group} group is not allowed`)]);
  }
});
