/** A delegation acts as its user, for one subject, for as long as the user's credential is not revoked. */
import { expect, test } from "bun:test";
import { createClient, resourceReferences } from "#api/client/index.ts";
import { delegationHeader } from "#api/kubun/index.ts";
import type { CertificateUser } from "#apiserver/types.ts";
import { delegatedSubjectOf, type ReleaseRequest, releaseRequests } from "#features/releases/api/index.ts";
import { eventually } from "../../support/eventually.ts";
import { establishCrd } from "./establish.ts";
import { startServer, type TestServer } from "./harness.ts";

const { serviceAccounts, roleBindings } = resourceReferences;
const draft = {
  metadata: { namespace: "default", name: "a" },
  spec: { application: "compose-shop", action: "Deploy", parts: 1, digest: "0" },
} as const;
const headerOf = (request: ReleaseRequest) => `${request.spec.author!.delegation}.${delegatedSubjectOf(request)}`;

/** Returns the user's name, or the status code. */
async function whoAmI(api: TestServer, delegation: string, caller?: CertificateUser): Promise<string | number> {
  const path = "/apis/authentication.k8s.io/v1/selfsubjectreviews";
  const { code, body } = await api.call(
    "POST",
    path,
    {},
    { headers: { [delegationHeader]: delegation }, user: caller },
  );
  return code === 201 ? body.status.userInfo.username : code;
}

test("is bound to its request and its certificate, and only a permitted caller can use it", async () => {
  const revoked = new Set<string>();
  const userCertificates = {
    rejects: ({ digest }: { digest: string }) => revoked.has(digest),
    noteUse() {},
    reviewUse: () => "valid" as const,
  };
  await using api = await startServer({ userCertificates });
  await establishCrd(api, "releaserequests.kubun.dev");
  const certificate = {
    id: "id",
    digest: "digest",
    pem: "",
    notAfterMs: Number.MAX_SAFE_INTEGER,
    isTrusted: () => true,
  };
  const kim: CertificateUser = { username: "kim", groups: ["system:masters"], certificate };
  const request = await api.clientAs(kim).create(releaseRequests, draft);
  expect(await whoAmI(api, headerOf(request))).toBe("kim");
  expect(await whoAmI(api, headerOf(request), { username: "ed", groups: [] })).toBe(403);
  for (const other of [headerOf({ ...request, spec: { ...request.spec, digest: "1" } }), "a.b.c", ""])
    expect(await whoAmI(api, other)).toBe(401);
  revoked.add("digest");
  expect(await whoAmI(api, headerOf(request))).toBe(401);
});

test("ends with its ServiceAccount, and does not reveal the token", async () => {
  await using api = await startServer();
  await establishCrd(api, "releaserequests.kubun.dev");
  const metadata = { namespace: "default", name: "ci" };
  await api.client.create(serviceAccounts, { metadata });
  const roleRef = { apiGroup: "rbac.authorization.k8s.io", kind: "ClusterRole", name: "cluster-admin" };
  await api.client.create(roleBindings, { metadata, roleRef, subjects: [{ kind: "ServiceAccount", ...metadata }] });
  const { status } = await api.client.createSubresource<{ status: { token: string } }>(
    serviceAccounts,
    metadata,
    "token",
    { spec: {} },
  );
  const transport = (request: Request) => {
    request.headers.set("authorization", `Bearer ${status.token}`);
    return api.server.handle(request, undefined);
  };
  const request = await eventually("the role applies", () =>
    createClient({ transport, userAgent: "test" }).create(releaseRequests, draft),
  );
  expect(Buffer.from(headerOf(request).split(".")[0], "base64url").toString()).not.toContain(
    status.token.split(".")[2],
  );
  expect(await whoAmI(api, headerOf(request))).toBe("system:serviceaccount:default:ci");
  await api.client.delete(serviceAccounts, metadata);
  await api.client.create(serviceAccounts, { metadata });
  await eventually("the delegation ends", async () => (await whoAmI(api, headerOf(request))) === 401);
});
