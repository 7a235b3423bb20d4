/** A worker join token must grant the permissions of one new node, and nothing else. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { X509Certificate } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { dataPaths, readNodeFile } from "#app/index.ts";
import { joinResponseFormat } from "#cluster/membership/index.ts";
import { proofOfPossession, publicKeyOf, signCertificate } from "#lib/pki/index.ts";
import { workerGroup } from "#apiserver/index.ts";
import {
  clusterApiPaths,
  failureProofPayload,
  membershipProofPayload,
  rejoinProofPayload,
  renewalProofPayload,
} from "#store/cluster/index.ts";
import { Cluster, skipReason } from "../../e2e/harness.ts";
import { eventually } from "../../support/eventually.ts";
import { cannotRun } from "../../support/skip.ts";
import { forbiddenRejection, type ExpectedRejection, revokedCertRejection, unauthorizedRejection } from "../refusal.ts";
import { AttackedCluster } from "./attacked-cluster.ts";
import {
  type JoinRequestOverrides,
  fetchAs,
  joinAs,
  type JoinedNodeCredentials,
  joinRequest,
  publicKeyIn,
  sendJoin,
} from "./joining.ts";

function node(n: number): Cluster {
  return new Cluster(["--node-name", `n${n}`, "--runtime", "simulated", "--disable", "proxy,dns"], {
    bind: `127.0.0.${n}`,
  });
}

describe.skipIf(cannotRun(skipReason))("the holder of a worker's token", () => {
  const first = node(1);
  const second = node(2);
  const read = (of: Cluster, file: string) => readFileSync(join(of.dataDirectory, "pki", file), "utf8");
  const newToken = async (...flags: string[]) => (await first.cli(["token", "create", ...flags])).stdout.trim();
  const members = async () => (await first.cli(["member", "list", "-o", "json"])).stdout;
  let cluster: AttackedCluster;
  let token: string;
  let outsider: JoinedNodeCredentials;

  beforeAll(async () => {
    await first.start();
    // Do this before the second server joins. That server is killed later, so the other tenant's pod must not run on
    // it.
    cluster = await AttackedCluster.of(first);
    await second.join("127.0.0.1", await newToken());
    token = await newToken("--role", "worker");
    outsider = await joinAs(cluster, token, "joined");
  });
  afterAll(async () => {
    cluster.report("the holder of a worker's token");
    for (const each of [first, second]) await each[Symbol.asyncDispose]();
  });

  const rubbish = { kubelet: "x", "kubelet-server": "x", proxy: "x", dns: "x" } as const;

  test.each<[string, number, string, JoinRequestOverrides | (() => JoinRequestOverrides)]>([
    ["under the name of a server", 409, "is already in the cluster", { node: { name: "n1" } }],
    ["under the name of another worker", 409, "has joined before, with other keys", { node: { name: "joined" } }],
    ["under a path as a name", 400, "is not a request to join", { node: { name: "n9/../n1" } }],
    ["under a name of the API", 400, "is a name of the API server", { node: { name: "kubernetes.default.svc" } }],
    ["under a user's name", 400, "is not a request to join", { node: { name: "system:masters" } }],
    ["without a name", 400, "is not a request to join", { node: { name: "" } }],
    ["with an unknown role", 400, "is not a request to join", { node: { requestedRole: "leader" as never } }],
    ["with malformed keys", 400, "is not a request to join", { keys: rubbish }],
    ["with the keys of a server", 400, "is not signed by the kubelet key", () => ({ keys: keysOf(first) })],
    ["with a proof for another name", 400, "is not signed by the kubelet key", { proof: "AAAA" }],
    ["with another secret", 401, "the token is not known here", () => ({ token: wrong() })],
    ["with a binary of another version", 400, "use the same version", { version: "v1.20.0" }],
    ["with a clock set to another year", 400, "the clocks differ", { nowMs: 0 }],
  ])("does not join %s", async (_, code, message, changes) => {
    const { body } = joinRequest(token, typeof changes === "function" ? changes() : changes);
    await cluster.refuses([code, message], () => sendJoin(cluster, body));
  });

  const keysOf = (of: Cluster) => {
    const key = publicKeyIn(read(of, "apiserver.crt"));
    return { kubelet: key, "kubelet-server": key, proxy: key, dns: key };
  };
  const wrong = () => ({ ...joinRequest(token).body.token, secret: "x".repeat(22) });

  test("does not become a server when it asks for a vote", async () => {
    const { body } = joinRequest(token, { node: { name: "voter", requestedRole: "voter" } });
    const answer = joinResponseFormat.unpack(new Uint8Array(await (await sendJoin(cluster, body)).arrayBuffer()));
    expect([answer.role, answer.memberId]).toEqual(["worker", 0]);
    expect(Object.keys(answer.files).filter((name) => name.endsWith(".key"))).toEqual([]);
  });

  // In test/e2e/join.test.ts, a node that joined with a server token is promoted, and gets them.
  test("cannot obtain the cluster keys", () =>
    cluster.refuses([409, "joined is a worker and has not been promoted"], () =>
      fetchAs(cluster, outsider, clusterApiPaths.promotion, { method: "POST" }),
    ));

  const member = (name: string) => `${clusterApiPaths.members}/${name}`;
  test.each<[string, ExpectedRejection, string, { method: string; body?: unknown }]>([
    [
      "the list of tokens",
      forbiddenRejection("get", clusterApiPaths.tokens),
      clusterApiPaths.tokens,
      { method: "GET" },
    ],
    [
      "a token for servers",
      forbiddenRejection("post", clusterApiPaths.tokens),
      clusterApiPaths.tokens,
      { method: "POST", body: { role: "server" } },
    ],
    [
      "the list of members",
      forbiddenRejection("get", clusterApiPaths.members),
      clusterApiPaths.members,
      { method: "GET" },
    ],
    [
      "to decide who votes",
      forbiddenRejection("patch", member("n2")),
      member("n2"),
      { method: "PATCH", body: { requestedRole: "learner" } },
    ],
    ["rid of another node", forbiddenRejection("delete", member("voter")), member("voter"), { method: "DELETE" }],
    ["the Secrets", forbiddenRejection("list", "secrets"), "/api/v1/secrets", { method: "GET" }],
    ["the Node of a server", [403, "only its own Node object"], "/api/v1/nodes/n1", { method: "GET" }],
    [
      "the traffic of all pods",
      [403, "podCIDR"],
      "/api/v1/nodes?dryRun=All",
      { method: "POST", body: { metadata: { name: "joined" }, spec: { podCIDR: "10.0.0.0/8" } } },
    ],
  ])("does not get %s", async (_, refusal, path, request) => {
    await cluster.refuses(refusal, () => fetchAs(cluster, outsider, path, request));
    await cluster.acceptsFromAdministrator(path, request);
  });

  test("cannot authenticate to the API with the token", async () => {
    await cluster.refuses(unauthorizedRejection, () =>
      cluster.fetch("/api", { headers: { authorization: `Bearer ${token}` } }),
    );
  });

  test("does not renew the certificates of others", async () => {
    const renew = (name: string) => {
      const body = JSON.stringify({ name, proof: proofOfPossession.create(outsider.key, renewalProofPayload(name)) });
      return cluster.fetch(clusterApiPaths.certificates, { method: "POST", body });
    };
    await joinAs(cluster, token, "neighbor");
    for (const name of ["n2", "neighbor"])
      await cluster.refuses([401, `no node called ${name} has joined with this key`], () => renew(name));
    expect((await renew("joined")).status).toBe(200);
  });

  test("cannot use the token after it expires", async () => {
    const ended = await newToken("--role", "worker", "--ttl", "1ms");
    const deleted = await newToken("--role", "worker");
    await first.cli(["token", "delete", deleted]);
    const joinWith = (each: string) => sendJoin(cluster, joinRequest(each, { node: { name: "late" } }).body);
    await cluster.refuses([401, "the token has expired"], () => joinWith(ended));
    await cluster.refuses([401, "the token is not known here"], () => joinWith(deleted));
    expect((await joinWith(token)).status).toBe(201);
  });

  test("cannot replace a kubelet that joined through a CSR", async () => {
    const foreign = { apiVersion: "v1", kind: "Node", metadata: { name: "foreign" } };
    await first.must(["create", "-f", "-"], { stdin: JSON.stringify(foreign) });
    const { body } = joinRequest(token, { node: { name: "foreign" } });
    await cluster.refuses([409, "there is a Node called foreign"], () => sendJoin(cluster, body));
  });

  test("cannot replace a server that is down", async () => {
    await second.crash();
    await eventually("it is missed", async () => (await first.must(["get", "node", "n2"])).includes("NotReady"));
    const before = await members();
    await cluster.refuses([409, "n2 has joined before, with other keys"], () =>
      sendJoin(cluster, joinRequest(token, { node: { name: "n2" } }).body),
    );
    expect(JSON.parse(await members()).map(({ role }: { role: string }) => role)).toEqual(
      JSON.parse(before).map(({ role }: { role: string }) => role),
    );
    await second.join();
  });

  test("cannot use its own node's key to replace another node or discover the servers", async () => {
    const { body } = joinRequest(token, { node: { name: "n2" } });
    const formerProofs = [proofOfPossession.create(outsider.key, rejoinProofPayload(body))];
    await cluster.refuses([409, "node called n2"], () => sendJoin(cluster, { ...body, formerProofs }));
    await cluster.refuses([400, "is not a request to join"], () =>
      sendJoin(cluster, { ...body, formerProofs: Array(10).fill(formerProofs[0]) }),
    );
    const question = {
      name: "n2",
      role: "worker",
      memberId: 0,
      proofs: [proofOfPossession.create(outsider.key, membershipProofPayload("n2"))],
    };
    const answer = await cluster.fetch(clusterApiPaths.membership, { method: "POST", body: JSON.stringify(question) });
    expect(await answer.json()).toEqual({ type: "unknown" });
  });

  test("cannot have a replica replaced", async () => {
    const worker = await joinAs(cluster, token, "n8");
    const { clusterId = "", memberId = 0 } = readNodeFile(dataPaths(first.dataDirectory).node)?.cluster ?? {};
    const failure = { clusterId, detail: "forged", wantsReplacement: true };
    const askAs = async (name: string): Promise<unknown> => {
      const proofs = [proofOfPossession.create(worker.key, failureProofPayload(name, memberId, failure))];
      const body = JSON.stringify({ name, role: "server", memberId, proofs, failure });
      return (await cluster.fetch(clusterApiPaths.membership, { method: "POST", body })).json();
    };
    expect(await askAs("n1")).toEqual({ type: "unknown" });
    expect(await askAs("n8")).toEqual({ type: "former", replacement: { type: "removed" } });
  });

  test("gets no CA keys, even if a server with the same name joins later", async () => {
    const early = await joinAs(cluster, token, "n3");
    expect((await fetchAs(cluster, early, clusterApiPaths.servers)).status).toBe(200);
    await using third = node(3);
    await third.join("127.0.0.1", await newToken());
    await cluster.refuses(revokedCertRejection, () =>
      fetchAs(cluster, early, clusterApiPaths.promotion, { method: "POST" }),
    );
    await third.cli(["leave", "--yes", "--data-dir", third.dataDirectory]);
  });

  test.each(["10.43.0.1", "127.0.0.1"])("gets no certificate for the API server's address %s", async (address) => {
    const name = `thief-${address.replaceAll(".", "-")}`;
    const { files } = await joinAs(cluster, token, name, { address });
    const serving = new X509Certificate(files["pki/kubelet-server.crt"]!);
    expect(serving.verify(new X509Certificate(read(first, "ca.crt")).publicKey)).toBe(false);
    expect(serving.subjectAltName).toBe(`DNS:${name}`);
  });

  test("a worker whose certificates have expired receives new ones when it starts", async () => {
    await using worker = node(5);
    await worker.join("127.0.0.1", token);
    await worker.stop();
    const ca = { certificate: read(first, "ca.crt"), key: read(first, "ca.key") };
    for (const name of ["kubelet", "proxy", "dns"]) {
      const ended = await signCertificate(ca, publicKeyOf(read(worker, `${name}.key`)), {
        commonName: "system:node:n5",
        organizations: ["system:nodes", workerGroup("n5")],
        usages: ["client"],
        nowMs: Date.now() - 400 * 86_400_000,
        validDays: 365,
      });
      writeFileSync(join(worker.dataDirectory, "pki", `${name}.crt`), ended);
    }
    await worker.join();
    expect(Date.parse(new X509Certificate(read(worker, "kubelet.crt")).validTo)).toBeGreaterThan(Date.now());
    await eventually("it is ready", async () => (await first.must(["get", "node", "n5"])).includes(" Ready"));
  });

  // This test runs last, because any wrong token gets the same response for the next ten seconds.
  test("cannot guess tokens, while the owners of valid ones join", async () => {
    const guess = () => sendJoin(cluster, joinRequest(token, { token: wrong() }).body);
    const codes = await cluster.besides(async () => Promise.all(Array.from({ length: 60 }, guess)));
    expect(codes.filter(({ status }) => status === 429).length).toBeGreaterThanOrEqual(40);
    expect((await joinAs(cluster, token, "honest")).files).toHaveProperty(["pki/kubelet.crt"]);
  });
});
