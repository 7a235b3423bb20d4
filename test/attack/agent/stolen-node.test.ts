/** Attacks on a server's ports with a worker's stolen credentials, before and after the theft is noticed. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { Manifest } from "#api/index.ts";
import type { CertificateSigningRequest } from "#api/types/certificates.v1.ts";
import { formatVersions } from "#lib/base/index.ts";
import { issueCertificate, proofOfPossession } from "#lib/pki/index.ts";
import { clusterApiPaths, renewalProofPayload } from "#store/cluster/index.ts";
import { peerCertificate } from "#store/member/index.ts";
import { PeerFrameQueue } from "#store/member/peers/peer-frame.ts";
import { Cluster, skipReason } from "../../e2e/harness.ts";
import { newKeyAndCsr, newCsr, type Subject } from "../../support/certificate-request.ts";
import { eventually } from "../../support/eventually.ts";
import { cannotRun } from "../../support/skip.ts";
import { forbiddenRejection, revokedCertRejection, unauthorizedRejection } from "../refusal.ts";
import { AttackedCluster } from "./attacked-cluster.ts";
import { fetchAs, joinAs, type JoinedNodeCredentials } from "./joining.ts";

const certificates = ["kubelet", "kubelet-server", "proxy", "dns"] as const;

interface Pair {
  readonly cert: string;
  readonly key: string;
}

describe.skipIf(cannotRun(skipReason))("a stolen node", () => {
  const server = new Cluster(["--node-name", "n1", "--runtime", "simulated", "--disable", "proxy,dns"]);
  const read = (file: string) => readFileSync(join(server.dataDirectory, "pki", file), "utf8");
  const newToken = async (role: string) => (await server.cli(["token", "create", "--role", role])).stdout.trim();
  let cluster: AttackedCluster;
  let token: string;
  let stolen: JoinedNodeCredentials;

  beforeAll(async () => {
    await server.start();
    cluster = await AttackedCluster.of(server);
    token = await newToken("worker");
    stolen = await joinAs(cluster, token, "stolen");
  });
  afterAll(async () => {
    cluster.report("a stolen node, on the agent");
    await server[Symbol.asyncDispose]();
  });

  const pairOf = (name: string): Pair => ({ cert: stolen.files[`pki/${name}.crt`]!, key: stolen.key });

  test.each(certificates)("does not reach the log of the store with its certificate %s", async (name) => {
    const nowMs = Date.now();
    const peers = { certificate: read("peer-ca.crt"), key: read("peer-ca.key") };
    const member = peerCertificate({ clusterId: stolen.clusterId, memberId: 77 });
    const valid = await issueCertificate(peers, { ...member, nowMs, validDays: 1 });
    const hello = new PeerFrameQueue();
    hello.push("hello", Uint8Array.of(formatVersions.raftPeers.writes, 0));
    const greeting = hello.take(100);
    expect(await answers(2380, { cert: valid.certificate, key: valid.key }, greeting)).toBe(true);
    expect(await cluster.besides(() => answers(2380, pairOf(name), greeting))).toBe(false);
  });

  test.each(certificates)("does not reach the etcd API with its certificate %s", async (name) => {
    const preface = Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
    const valid = { cert: read("etcd-client.crt"), key: read("etcd-client.key") };
    expect(await answers(2379, valid, preface)).toBe(true);
    expect(await cluster.besides(() => answers(2379, pairOf(name), preface))).toBe(false);
  });

  const kubelet = (path: string, pair?: Pair) =>
    fetch(`https://127.0.0.1:10250${path}`, { tls: { rejectUnauthorized: false, ...pair }, keepalive: false });

  test.each([
    ["kubelet", 403],
    // Signed by the CA that kubelets trust for API servers, but not valid as a client certificate.
    ["kubelet-server", 401],
    ["proxy", 403],
    ["dns", 403],
  ] as const)("does not reach another kubelet with its certificate %s", async (name, code) => {
    const own = { cert: read("kubelet-client.crt"), key: read("kubelet-client.key") };
    expect((await kubelet("/pods", own)).status).toBe(200);
    for (const path of ["/pods", "/metrics", "/containerLogs/victim/web/web", "/logs/"]) {
      expect([path, (await cluster.besides(() => kubelet(path, pairOf(name)))).status]).toEqual([path, code]);
    }
  });

  test("cannot authenticate to the API with its serving certificate", async () => {
    await cluster.refuses(unauthorizedRejection, () =>
      fetchAs(cluster, stolen, "/api", { certificate: "kubelet-server" }),
    );
    expect((await fetchAs(cluster, stolen, "/api")).status).toBe(200);
  });

  test("cannot act as a front proxy to impersonate a user", async () => {
    const headers = { "x-remote-user": "kubernetes-admin", "x-remote-group": "system:masters" };
    await cluster.refuses([403, 'User "system:kube-proxy" cannot list resource "secrets"'], () =>
      cluster.fetch("/api/v1/secrets", { headers, tls: pairOf("proxy"), keepalive: false }),
    );
    await cluster.acceptsFromAdministrator("/api/v1/secrets");
  });

  test("cannot affect other nodes' certificates through its certificate report", async () => {
    const path = clusterApiPaths.nodeCertificates;
    const body = { authorities: [null], certificates: [{ name: "kubelet", notAfterMs: "never" }] };
    const answer = await cluster.besides(() => fetchAs(cluster, stolen, path, { method: "POST", body }));
    expect(answer.status).toBe(400);
    const { code, stderr } = await server.cli(["certs", "show", "--all"]);
    expect({ code, stderr }).toEqual({ code: 0, stderr: "" });
  });

  /** Requests a certificate for a new key, which is unknown to the cluster when the theft is noticed. */
  async function renewed(node: JoinedNodeCredentials, name: string): Promise<JoinedNodeCredentials> {
    const subject = [{ O: ["system:nodes"] }, { CN: [`system:node:${name}`] }] as never;
    const { request, privateKey } = await newKeyAndCsr({ name, subject, signer: "kube-apiserver-client-kubelet" });
    const path = "/apis/certificates.k8s.io/v1/certificatesigningrequests";
    expect((await fetchAs(cluster, node, path, { method: "POST", body: request })).status).toBe(201);
    const certificate = await eventually("the certificate is there", async () => {
      const text = await server.must(["get", "csr", name, "-o", "jsonpath={.status.certificate}"]);
      return text === "" ? undefined : atob(text);
    });
    return { ...node, files: { "pki/kubelet.crt": certificate }, key: privateKey };
  }

  /** Requests a kubelet client certificate as the stolen node, and returns the signer's decision. */
  async function outcomeOf(request: Manifest<CertificateSigningRequest>): Promise<string> {
    const path = "/apis/certificates.k8s.io/v1/certificatesigningrequests";
    expect((await fetchAs(cluster, stolen, path, { method: "POST", body: request })).status).toBe(201);
    return eventually("the signer has decided", async () => {
      const answer = await fetchAs(cluster, stolen, `${path}/${request.metadata.name}`);
      const { status } = (await answer.json()) as Manifest<CertificateSigningRequest>;
      if (status?.certificate) return new X509Certificate(atob(status.certificate)).subject;
      return status?.conditions?.find(({ type }) => type === "Failed")?.type;
    });
  }

  const signer = "kube-apiserver-client-kubelet";
  const ownSubject = [{ O: ["system:nodes"] }, { CN: ["system:node:stolen"] }] as Subject;

  test("cannot obtain a component certificate with a second common name", async () => {
    const subject = [{ CN: ["system:kube-controller-manager"] }, ...ownSubject];
    expect(await outcomeOf(await newCsr({ name: "two-names", subject, signer }))).toBe("Failed");
  });

  test("gets no certificate of an administrator by a second request in the same text", async () => {
    const subject = [{ O: ["system:masters"] }, { CN: ["intruder"] }] as Subject;
    const hostile = await newCsr({ name: "hostile", subject, signer });
    const harmless = await newCsr({ name: "two-requests", subject: ownSubject, signer });
    // One PEM parser skips a block with two carriage returns, and another one accepts it.
    const hidden = atob(hostile.spec.request).replace("-----\n", "-----\r\r\n");
    const spec = { ...harmless.spec, request: btoa(`${hidden}\n${atob(harmless.spec.request)}`) };
    expect(await outcomeOf({ ...harmless, spec })).toBe("O=system:nodes\nCN=system:node:stolen");
  });

  test("loses all access when an administrator removes it", async () => {
    const node = await joinAs(cluster, token, "removed");
    const other = await renewed(node, "removed");
    const body = JSON.stringify({
      name: "removed",
      proof: proofOfPossession.create(node.key, renewalProofPayload("removed")),
    });
    const renew = () => cluster.fetch(clusterApiPaths.certificates, { method: "POST", body });
    expect((await renew()).status).toBe(200);
    expect((await fetchAs(cluster, node, clusterApiPaths.servers)).status).toBe(200);
    await server.cli(["member", "remove", "removed"]);
    for (const each of [node, other])
      await cluster.refuses(revokedCertRejection, () => fetchAs(cluster, each, clusterApiPaths.servers));
    await cluster.refuses([401, "no node called removed has joined with this key"], renew);
    expect((await kubelet("/pods", { cert: node.files["pki/kubelet.crt"]!, key: node.key })).status).toBe(401);
  });

  test("loses all access, including its pods' tokens, when its Node is deleted", async () => {
    const node = await joinAs(cluster, token, "deleted");
    const created = await fetchAs(cluster, node, "/api/v1/nodes", {
      method: "POST",
      body: { metadata: { name: "deleted" } },
    });
    expect(created.status).toBe(201);
    const pod = { apiVersion: "v1", spec: { nodeName: "deleted" } };
    await server.must(["run", "app", "--image=app", `--overrides=${JSON.stringify(pod)}`]);
    const boundObjectRef = { apiVersion: "v1", kind: "Pod", name: "app" };
    const answer = await fetchAs(cluster, node, "/api/v1/namespaces/default/serviceaccounts/default/token", {
      method: "POST",
      body: { spec: { boundObjectRef } },
    });
    const { status } = (await answer.json()) as { status: { token: string } };
    const asPod = () => cluster.fetch("/api", { headers: { authorization: `Bearer ${status.token}` } });
    expect((await asPod()).status).toBe(200);
    await server.must(["delete", "node", "deleted"]);
    await eventually("its certificate has ended", async () => (await fetchAs(cluster, node, "/api")).status === 401);
    await eventually("the token has ended", async () => (await asPod()).status === 401);
  });

  test("loses all access when another machine replaces it", async () => {
    const node = await joinAs(cluster, token, "replaced");
    expect((await fetchAs(cluster, node, clusterApiPaths.servers)).status).toBe(200);
    await joinAs(cluster, await newToken("server"), "replaced", { requestedRole: "worker" });
    await cluster.refuses(revokedCertRejection, () => fetchAs(cluster, node, clusterApiPaths.servers));
  });

  // These tests run last, because their controls replace a CA.
  test.each<[string, string, { method: string; body?: unknown }]>([
    ["see the certificates of others", clusterApiPaths.nodeCertificates, { method: "GET" }],
    ["rotate a CA", clusterApiPaths.authorities, { method: "POST", body: { names: ["ca"] } }],
    [
      "end the overlap period of a CA rotation",
      clusterApiPaths.authorities,
      { method: "PATCH", body: { overlapMs: 0 } },
    ],
  ])("cannot %s", async (_, path, request) => {
    await cluster.refuses(forbiddenRejection(request.method.toLowerCase(), path), () =>
      fetchAs(cluster, stolen, path, request),
    );
    await cluster.acceptsFromAdministrator(path, request);
  });
});

/** Reports whether the server sends any data between the handshake and closing the connection. */
function answers(port: number, { cert, key }: Pair, bytes: Uint8Array): Promise<boolean> {
  const { promise, resolve, reject } = Promise.withResolvers<boolean>();
  const socket = {
    handshake: (to: Bun.Socket) => void to.write(bytes),
    data(from: Bun.Socket) {
      resolve(true);
      from.end();
    },
    close: () => resolve(false),
    error: () => resolve(false),
    connectError: (_: unknown, error: Error) => reject(error),
  };
  Bun.connect({ hostname: "127.0.0.1", port, tls: { cert, key, rejectUnauthorized: false }, socket }).catch(reject);
  return promise;
}
