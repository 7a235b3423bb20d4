/** Tests who may request and issue pod certificates, and publish trust bundles. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import type { PodCertificateRequest, PodCertificateRequestSpec } from "#api/types/certificates.v1.ts";
import { generateKeyAndCsr } from "#lib/pki/index.ts";
import { withDeniedCondition, withIssuedCertificate, signerName } from "../../support/pod-signer.ts";
import { testCaCertificate } from "../../support/test-ca.ts";
import { startServer, type TestServer } from "./harness.ts";

const group = "certificates.k8s.io";
const requests = `/apis/${group}/v1/namespaces/default/podcertificaterequests`;
const asNode = (name: string) => ({ user: { username: `system:node:${name}`, groups: ["system:nodes"] } });
const asSigner = { user: { username: "signer", groups: [] } };

let api: TestServer;
let spec: PodCertificateRequestSpec;

const uidOf = async (path: string, name: string, content = {}): Promise<string> =>
  (await api.call("POST", path, { metadata: { name }, ...content })).body.metadata.uid;
const stub = async () => (await generateKeyAndCsr("ED25519")).request.toBase64();
const request = (own: Partial<PodCertificateRequestSpec> = {}, node = "a") =>
  api.call("POST", requests, { metadata: { generateName: "req-" }, spec: { ...spec, ...own } }, asNode(node));
const answer = (next: PodCertificateRequest, options = {}) =>
  api.call("PUT", `${requests}/${next.metadata.name}/status`, next, options);

beforeAll(async () => {
  api = await startServer();
  const sources = [{ podCertificate: { signerName, keyType: "ED25519", keyPath: "key" } }];
  const podSpec = {
    nodeName: "a",
    containers: [{ name: "c", image: "i" }],
    volumes: [{ name: "v", projected: { sources } }],
  };
  spec = {
    signerName,
    nodeName: "a",
    serviceAccountName: "default",
    podName: "p",
    stubPKCS10Request: await stub(),
    nodeUID: await uidOf("/api/v1/nodes", "a"),
    serviceAccountUID: await uidOf("/api/v1/namespaces/default/serviceaccounts", "default"),
    podUID: await uidOf("/api/v1/namespaces/default/pods", "p", { spec: podSpec }),
  };
  const rbac = "/apis/rbac.authorization.k8s.io/v1";
  const rules = [
    { apiGroups: [group], resources: ["podcertificaterequests/status", "clustertrustbundles"], verbs: ["*"] },
    { apiGroups: [group], resources: ["signers"], resourceNames: ["own.example/*"], verbs: ["sign", "attest"] },
  ];
  await uidOf(`${rbac}/clusterroles`, "signer", { rules });
  await uidOf(`${rbac}/clusterrolebindings`, "signer", {
    roleRef: { kind: "ClusterRole", name: "signer" },
    subjects: [{ kind: "User", name: "signer" }],
  });
  // A list waits until the caches are current.
  await api.call("GET", "/api/v1/pods");
});
afterAll(() => api[Symbol.asyncDispose]());

test("a node can request only certificates that its pods mount", async () => {
  expect((await request()).code).toBe(201);
  const nodeUID = await uidOf("/api/v1/nodes", "b");
  const serviceAccountUID = await uidOf("/api/v1/namespaces/default/serviceaccounts", "admin");
  await api.call("GET", "/api/v1/nodes");
  const forged = [
    await request({}, "b"),
    await request({ nodeName: "b", nodeUID }, "b"),
    await request({ podUID: "other" }),
    await request({ serviceAccountName: "admin", serviceAccountUID }),
    await request({ signerName: "example.com/other" }),
  ];
  expect(forged.map(({ code }) => code)).toEqual([403, 403, 403, 403, 403]);
  const list = (node: string) => api.call("GET", `${requests}?fieldSelector=spec.nodeName=a`, undefined, asNode(node));
  expect([(await list("a")).code, (await list("b")).code]).toEqual([200, 403]);
});

test("a PodCertificateRequest requires proof of key possession", async () => {
  const der = Uint8Array.fromBase64(spec.stubPKCS10Request);
  der[der.length - 10]! ^= 1;
  expect((await request({ stubPKCS10Request: der.toBase64() })).body.message).toEndWith("invalid signature");
  expect((await request({ stubPKCS10Request: "AAAA" })).body.message).toEndWith("must be a valid PKCS#10 CSR");
});

test("issuing a certificate requires the sign permission, the requested key and the current time, and is final", async () => {
  const created: PodCertificateRequest = (await request()).body;
  const good = await withIssuedCertificate(created, Date.now());
  const { status } = await withIssuedCertificate(
    { ...created, spec: { ...spec, stubPKCS10Request: await stub() } },
    Date.now(),
  );
  const refusalOf = async (next: PodCertificateRequest, options = {}) => (await answer(next, options)).body.message;
  expect((await answer(good, asNode("a"))).code).toBe(403);
  expect(await refusalOf(good, asSigner)).toContain('is not permitted to "sign"');
  expect(await refusalOf({ ...created, status: status! })).toContain("not issued to the requested public key");
  expect(await refusalOf(await withIssuedCertificate(created, Date.now() - 1_800_000))).toContain("within 5 minutes");
  const accepted = await answer(good);
  expect(accepted.code).toBe(200);
  expect(await refusalOf(withDeniedCondition(accepted.body, Date.now()))).toContain("immutable after");
});

test("a signer-linked ClusterTrustBundle requires the attest permission", async () => {
  const publish = async (signer: string) => {
    const bundle = {
      metadata: { name: `${signer.replace("/", ":")}:a` },
      spec: { signerName: signer, trustBundle: testCaCertificate },
    };
    return (await api.call("POST", `/apis/${group}/v1/clustertrustbundles`, bundle, asSigner)).code;
  };
  expect([await publish("own.example/pods"), await publish(signerName)]).toEqual([201, 403]);
});
