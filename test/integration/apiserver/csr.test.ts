/** CertificateSigningRequests: creation, approval and signing. */
import { expect, test } from "bun:test";
import { controlSamples } from "../../conformance/kinds/samples/control.ts";
import { withTypeMetaDefaults } from "../../conformance/kinds/samples/sample.ts";
import { mergePatch } from "./fixtures.ts";
import { startServer, type TestServer } from "./harness.ts";

const path = "/apis/certificates.k8s.io/v1/certificatesigningrequests";
const sample = controlSamples[0]!;
const certificate = btoa("-----BEGIN CERTIFICATE-----\nMA==\n-----END CERTIFICATE-----\n");

async function requested(): Promise<TestServer> {
  const api = await startServer();
  const request = withTypeMetaDefaults(sample.resource, sample.valid);
  request.spec.username = "somebody-else";
  const user = { username: "ada", uid: "7", groups: ["system:masters"], extra: { team: ["a"] } };
  const { code, body } = await api.call("POST", path, request, { user });
  expect(code).toBe(201);
  const groups = ["system:masters", "system:authenticated"];
  expect(body.spec).toMatchObject({ username: "ada", uid: "7", groups, extra: { team: ["a"] } });
  return api;
}

const approval = { status: { conditions: [{ type: "Approved", status: "True", reason: "Ok", message: "fine" }] } };

test("a CSR records its requester, and its spec is immutable", async () => {
  await using api = await requested();
  const { body } = await api.call("PATCH", `${path}/sample`, { spec: { username: "eve" }, ...approval }, mergePatch);
  expect(body.spec.username).toBe("ada");
  expect(body.status).toEqual({});
});

test("the approval subresource sets conditions and timestamps, but not the certificate", async () => {
  await using api = await requested();
  const patch = { status: { ...approval.status, certificate } };
  const { code, body } = await api.call("PATCH", `${path}/sample/approval`, patch, mergePatch);
  expect(code).toBe(200);
  const time = expect.stringMatching(/^\d{4}-.*Z$/);
  expect(body.status).toEqual({
    conditions: [{ ...approval.status.conditions[0], lastUpdateTime: time, lastTransitionTime: time }],
  });
  const taken = await api.call("PATCH", `${path}/sample/approval`, { status: { conditions: null } }, mergePatch);
  expect(taken.body.message).toContain('updates may not remove a condition of type "Approved"');
});

test("the signer issues one certificate, and does not overwrite conditions that were set meanwhile", async () => {
  await using api = await requested();
  const stale = (await api.call("GET", `${path}/sample`)).body;
  await api.call("PATCH", `${path}/sample/approval`, approval, mergePatch);
  delete stale.metadata.resourceVersion;
  const signed = await api.call("PUT", `${path}/sample/status`, { ...stale, status: { certificate } });
  expect([signed.code, signed.body.status.certificate]).toEqual([200, certificate]);
  expect(signed.body.status.conditions).toHaveLength(1);
  const again = await api.call("PATCH", `${path}/sample/status`, { status: { certificate: btoa("x") } }, mergePatch);
  expect(again.body.details.causes.map(({ message }: { message: string }) => message)).toContain(
    "Forbidden: updates may not modify existing certificate content",
  );
});
