import { expect, test } from "bun:test";
import { X509Certificate } from "node:crypto";
import type { CertificateSigningRequest, KeyUsage } from "#api/types/certificates.v1.ts";
import type { UserInfo } from "#apiserver/index.ts";
import { resourceReferences } from "#api/client/index.ts";
import { createCa, signCertificateRequest } from "#lib/pki/index.ts";
import { newCsr as requestOf, type Subject } from "../../support/certificate-request.ts";
import { startCluster, type TestCluster } from "./cluster.ts";

const { certificateSigningRequests: resource, clusterRoleBindings } = resourceReferences;
const node: UserInfo = { username: "system:node:n1", groups: ["system:nodes", "system:authenticated"] };
const ca = await createCa({ commonName: "test-ca", nowMs: Date.now(), validDays: 30 });

async function start(): Promise<TestCluster> {
  const certificateSigner = {
    sign: (request: string, options: Parameters<typeof signCertificateRequest>[2]) =>
      signCertificateRequest(ca, request, options),
  };
  return startCluster({ controllers: true, controllerOptions: { certificateSigner } });
}

const newRequest = (name: string, subject: Subject, signer: string, usages?: readonly KeyUsage[]) =>
  requestOf({ name, subject, signer, ...(usages ? { usages } : {}) });

const nodeSubject: Subject = [{ O: ["system:nodes"] }, { CN: ["system:node:n1"] }];

async function becomes<T>(
  cluster: TestCluster,
  name: string,
  check: (request: CertificateSigningRequest) => T | undefined | false,
) {
  const requests = cluster.informers.informer(resource);
  return cluster.until(() => {
    const request = requests.get(name);
    return request && check(request);
  }, requests);
}

const conditionOf = ({ status }: CertificateSigningRequest, type: string) =>
  status?.conditions?.find((each) => each.type === type);

test("a kubelet renews its certificate automatically", async () => {
  await using cluster = await start();
  const made = await cluster
    .clientAs(node)
    .create(resource, await newRequest("renewal", nodeSubject, "kube-apiserver-client-kubelet"));
  expect(made.spec).toMatchObject({ username: "system:node:n1", groups: ["system:nodes", "system:authenticated"] });
  const signed = await becomes(cluster, "renewal", (request) => (request.status?.certificate ? request : undefined));
  expect(conditionOf(signed, "Approved")).toMatchObject({
    reason: "AutoApproved",
    message: "Auto approving self kubelet client certificate after SubjectAccessReview.",
  });
  const certificate = new X509Certificate(Buffer.from(signed.status!.certificate!, "base64"));
  expect([certificate.subject, certificate.keyUsage]).toEqual([
    "O=system:nodes\nCN=system:node:n1",
    ["1.3.6.1.5.5.7.3.2"],
  ]);
  expect(certificate.verify(new X509Certificate(ca.certificate).publicKey)).toBe(true);
});

test("other users need permission to obtain a node certificate", async () => {
  await using cluster = await start();
  const jane: UserInfo = { username: "jane", groups: ["joiners", "system:authenticated"] };
  const group = { kind: "Group", apiGroup: "rbac.authorization.k8s.io", name: "joiners" };
  const bind = (role: string) =>
    cluster.client.create(clusterRoleBindings, {
      metadata: { name: `joiners-${role.split(":").at(-1)}` },
      roleRef: { apiGroup: "rbac.authorization.k8s.io", kind: "ClusterRole", name: role },
      subjects: [group],
    } as never);
  await bind("system:node-bootstrapper");
  const as = cluster.clientAs(jane);
  await as.create(resource, await newRequest("without", nodeSubject, "kube-apiserver-client-kubelet"));
  await bind("system:certificates.k8s.io:certificatesigningrequests:nodeclient");
  await as.create(resource, await newRequest("with", nodeSubject, "kube-apiserver-client-kubelet"));
  await becomes(cluster, "with", ({ status }) => status?.certificate);
  expect((await cluster.client.get(resource, { name: "without" })).status).toEqual({});
});

test("an approved CSR is signed if the signer allows it", async () => {
  await using cluster = await start();
  const approve = async (name: string) => {
    const request = await cluster.client.get(resource, { name });
    const conditions = [{ type: "Approved", status: "True", reason: "Test", message: "" }];
    await cluster.client.update(
      resource,
      { ...request, status: { ...request.status, conditions } },
      { subresource: "approval" },
    );
  };
  const jane: Subject = [{ O: ["dev"] }, { CN: ["jane"] }];
  await cluster.client.create(resource, await newRequest("jane", jane, "kube-apiserver-client"));
  await cluster.client.create(
    resource,
    await newRequest("wrong", jane, "kubelet-serving", ["digital signature", "server auth"]),
  );
  await Promise.all(["jane", "wrong"].map(approve));
  const certificate = await becomes(cluster, "jane", ({ status }) => status?.certificate);
  expect(new X509Certificate(Buffer.from(certificate, "base64")).subject).toBe("O=dev\nCN=jane");
  const failed = await becomes(cluster, "wrong", (request) => conditionOf(request, "Failed"));
  expect(failed).toMatchObject({
    reason: "SignerValidationFailure",
    message: "subject organization is not system:nodes",
  });
});

test("approval and signing need permissions on the signer, and system:masters is rejected", async () => {
  await using cluster = await start();
  const masters = await newRequest("masters", [{ O: ["system:masters"] }, { CN: ["me"] }], "kube-apiserver-client");
  await expect(cluster.client.create(resource, masters)).rejects.toThrow(
    'certificatesigningrequests.certificates.k8s.io "masters" is forbidden: use of kubernetes.io/kube-apiserver-client signer with system:masters group is not allowed',
  );
  const approver: UserInfo = { username: "bob", groups: ["approvers", "system:authenticated"] };
  const rule = (resources: string[], verbs: string[], resourceNames?: string[]) => {
    return { apiGroups: ["certificates.k8s.io"], resources, verbs, ...(resourceNames ? { resourceNames } : {}) };
  };
  const role = {
    metadata: { name: "approver" },
    rules: [
      rule(["certificatesigningrequests/approval"], ["update"]),
      rule(["signers"], ["approve"], ["example.com/*"]),
    ],
  };
  await cluster.client.create(resourceReferences.clusterRoles, role);
  await cluster.client.create(clusterRoleBindings, {
    metadata: { name: "approver" },
    roleRef: { apiGroup: "rbac.authorization.k8s.io", kind: "ClusterRole", name: "approver" },
    subjects: [{ kind: "User", apiGroup: "rbac.authorization.k8s.io", name: "bob" }],
  } as never);
  const theirs = await newRequest("theirs", [{ CN: ["x"] }], "kube-apiserver-client");
  await cluster.client.create(resource, { ...theirs, spec: { ...theirs.spec, signerName: "example.com/own" } });
  await cluster.client.create(resource, await newRequest("ours", [{ CN: ["x"] }], "kube-apiserver-client"));
  const approve = async (name: string) => {
    const request = await cluster.client.get(resource, { name });
    const conditions = [{ type: "Approved", status: "True", reason: "Test", message: "" }];
    return cluster
      .clientAs(approver)
      .update(resource, { ...request, status: { conditions } }, { subresource: "approval" });
  };
  expect((await approve("theirs")).status?.conditions).toHaveLength(1);
  await expect(approve("ours")).rejects.toThrow(
    'user not permitted to approve requests with signerName "kubernetes.io/kube-apiserver-client"',
  );
});

test("permission to add nodes does not allow replacing them", async () => {
  await using cluster = await start();
  const { nodes } = resourceReferences;
  const robot: UserInfo = { username: "system:bootstrap:abcdef", groups: ["joiners", "system:authenticated"] };
  for (const role of ["node-bootstrapper", "certificates.k8s.io:certificatesigningrequests:nodeclient"]) {
    await cluster.client.create(clusterRoleBindings, {
      metadata: { name: role.replaceAll(":", "-") },
      roleRef: { apiGroup: "rbac.authorization.k8s.io", kind: "ClusterRole", name: `system:${role}` },
      subjects: [{ kind: "Group", apiGroup: "rbac.authorization.k8s.io", name: "joiners" }],
    } as never);
  }
  const as = cluster.clientAs(robot);
  const ask = async (name: string) =>
    as.create(resource, await newRequest(name, nodeSubject, "kube-apiserver-client-kubelet"));
  await ask("first");
  await becomes(cluster, "first", ({ status }) => status?.certificate);
  await ask("second");
  await refused(cluster, "second", "another key was approved for n1 with first");
  await cluster.client.create(nodes, { metadata: { name: "n1" } });
  await cluster.client.delete(resource, { name: "first" });
  await ask("third");
  await refused(cluster, "third", "a Node named n1 already exists");
  await cluster.client.delete(nodes, { name: "n1" });
  // One of the waiting requests gets the name that is free now.
  const requests = cluster.informers.informer(resource);
  await cluster.until(() => [...requests.list()].some(({ status }) => status?.certificate), requests);
});

/** Waits for the event that says why the request is not approved. */
async function refused(cluster: TestCluster, name: string, why: string): Promise<void> {
  const events = cluster.informers.informer(resourceReferences.events);
  await cluster.until(
    () =>
      [...events.list()].some(
        ({ involvedObject, message = "" }) => involvedObject.name === name && message.startsWith(why),
      ),
    events,
  );
}
