import { expect, test } from "bun:test";
import { requestInfo } from "../request-info.ts";
import type { CertificateUser } from "../types.ts";
import { type AuthenticatedRequest, CredentialQuarantine } from "./quarantine.ts";
import { workerGroup } from "./worker-group.ts";

function certificate(pem: string | undefined, username: string, ...groups: string[]) {
  const user = { username, groups, ...(pem && { certificate: { pem } }) } as CertificateUser;
  return { user, connectionUser: user, token: undefined };
}

function token(kid: string, username = "system:serviceaccount:shop:app", pod = "web") {
  const user = { username, groups: [], extra: { "authentication.kubernetes.io/pod-name": [pod] } };
  return { user, connectionUser: undefined, token: `${Buffer.from(JSON.stringify({ kid })).toString("base64url")}..` };
}

const old = {
  admin: certificate("old", "admin", "system:masters"),
  pod: token("old"),
  worker: certificate("old", "system:node:w1", "system:nodes", workerGroup("w1")),
  workerAsAdmin: certificate("old", "system:node:w1", "system:nodes", workerGroup("w1"), "system:masters"),
  workerAsOther: certificate("old", "system:node:w2", "system:nodes", workerGroup("w1")),
  bootstrap: token("", "system:bootstrap:abcdef"),
};
const unaffected = [
  certificate("new", "admin"),
  certificate(undefined, "in-process"),
  token("new"),
  token("old", "oidc:jane"),
];

function attempt(
  request: string,
  caller: Omit<AuthenticatedRequest, "info" | "isImpersonating">,
): AuthenticatedRequest {
  const [method, path] = request.split(" ");
  return { ...caller, info: requestInfo(method, new URL(path!, "https://api"))!, isImpersonating: false };
}

function begin(): CredentialQuarantine {
  const quarantine = new CredentialQuarantine(() => undefined);
  quarantine.set({ hasSigned: (pem) => pem === "new", tokenKeyId: "new" });
  return quarantine;
}

test.each([
  ["GET /api/v1/pods?watch=1", Object.keys(old)],
  ["GET /kubun/v1/members", Object.keys(old)],
  ["POST /apis/authentication.k8s.io/v1/tokenreviews", Object.keys(old)],
  ["PUT /apis/coordination.k8s.io/v1/namespaces/shop/leases/lock", ["pod", "worker"]],
  ["PUT /api/v1/namespaces/shop/endpoints/lock", ["pod", "worker"]],
  ["PUT /api/v1/namespaces/shop/configmaps/script", ["worker"]],
  ["GET /api/v1/secrets", ["worker"]],
  ["GET /api/v1/namespaces/shop/pods/web/exec", ["worker"]],
  ["GET /api/v1/nodes/m1/proxy/pods", ["worker"]],
  ["POST /api/v1/namespaces/shop/pods", ["worker"]],
  ["POST /api/v1/namespaces/shop/serviceaccounts/app/token", ["worker"]],
  ["POST /kubun/v1/users", ["worker"]],
  ["GET /kubun/v1/tunnel", ["worker"]],
  ["GET /kubun/v1/%74unnel/nodes/m1", ["worker"]],
  ["GET /v2/%2e%2e/kubun/v1/tunnel", ["worker"]],
  ["POST /apis/certificates.k8s.io/v1/certificatesigningrequests", []],
])("%s reaches the authorizer for the quarantined credentials %j", (request, allowed) => {
  const quarantine = begin();
  const passing = Object.entries(old).filter(([, caller]) => quarantine.allows(attempt(request, caller)));
  expect(passing.map(([name]) => name)).toEqual(allowed);
  expect(unaffected.every((caller) => quarantine.allows(attempt(request, caller)))).toBe(true);
});

test("a quarantined credential cannot impersonate until the quarantine ends", () => {
  const quarantine = begin();
  const impersonation = { ...attempt("GET /api", old.admin), isImpersonating: true };
  expect(() => quarantine.admit(impersonation)).toThrow("this credential is restricted");
  quarantine.set(undefined);
  expect(quarantine.allows(impersonation)).toBe(true);
});

test("pods are grouped by the signing key of their most recently used token", () => {
  const quarantine = begin();
  for (const caller of [token("old"), token("old", undefined, "db"), token("new")])
    quarantine.admit(attempt("GET /api", caller));
  expect(quarantine.tokenUsers()).toEqual({ old: ["shop/db"], new: ["shop/web"] });
});

test("one namespace's pods do not keep another's from being tracked", () => {
  const quarantine = begin();
  for (let index = 0; index < 2_000; index++)
    quarantine.admit(attempt("GET /api", token("old", "system:serviceaccount:preview:app", `p${index}`)));
  quarantine.admit(attempt("GET /api", token("old")));
  expect(quarantine.tokenUsers().old).toContain("shop/web");
});
