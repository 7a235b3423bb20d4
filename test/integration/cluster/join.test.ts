import { describe, expect, mock, test } from "bun:test";
import { serverLabel } from "#api/index.ts";
import { workerGroup } from "#apiserver/index.ts";
import { isNodeCertificateAccepted } from "#cluster/api/index.ts";
import { RotationCoordinator } from "#cluster/credential-rotation/index.ts";
import {
  queryMembership,
  findNode,
  joinCluster,
  promotionFormat,
  rejoinAdvice,
  JoinUnconfirmedError,
} from "#cluster/membership/index.ts";
import type { JoinOptions, MembershipQuery } from "#cluster/membership/join-client.ts";
import { createKey, fingerprintOf, proofOfPossession, extractPublicKey } from "#lib/pki/index.ts";
import {
  caRecordKey,
  clusterApiPaths,
  formatToken,
  removedMemberKey,
  joinProofPayload,
  membershipProofPayload,
  parseToken,
  putNodeRecord,
  readCredentialExposures,
  readNodeRecord,
  recordHeartbeat,
  putRemovedServerOp,
  rejoinProofPayload,
  renewalProofPayload,
  rotationProofPayload,
  tokenKey,
} from "#store/cluster/index.ts";
import { putRecord, readRecord, serverRecord, workerRecord } from "../../support/node-records.ts";
import { formatErrorResponse, nodeUser, pki, settings, useClusters } from "./harness.ts";

const newCluster = useClusters();
const own = createKey();
const other = createKey();
const keys = {
  kubelet: own.publicKey,
  "kubelet-server": other.publicKey,
  proxy: other.publicKey,
  dns: other.publicKey,
};
const prove = (text: string) => proofOfPossession.create(own.key, text);
const node = {
  name: "w1",
  requestedRole: "auto",
  address: "127.0.0.9",
  apiPort: 6443,
  zone: "",
  peerAddress: "w1:2380",
} as const;
const servers = [{ name: "m1", address: "192.0.2.1", port: 6443 }];
const membership = { name: "w1", role: "worker", memberId: 0, proofs: [prove(membershipProofPayload("w1"))] } as const;
const member = { type: "member", clusterId: "cluster-1", servers } as const;

async function setUp(role = "worker") {
  const cluster = await newCluster();
  const token: string = (await cluster.call("POST", "tokens", { role })).body.token;
  const join = (change: object = {}) => {
    const request = {
      token: parseToken(token)!,
      version: "v1.37.0",
      nowMs: cluster.world.clock.now(),
      node,
      keys,
      ...change,
    };
    return cluster.call("POST", "join", { proof: prove(joinProofPayload(request)), ...request }, null);
  };
  return { ...cluster, token, join };
}

test.each(["deleted", "replaced"])("a %s token stays invalid when a restore recreates its record", async (how) => {
  const { call, join, storage, token } = await setUp();
  const { id } = parseToken(token)!;
  const saved = await readRecord(storage, tokenKey(id));
  await (how === "deleted" ? call("DELETE", `tokens/${id}`) : call("POST", "tokens", { replaces: id }));
  await putRecord(storage, tokenKey(id), saved);
  expect(formatErrorResponse(await join())).toStartWith("401 the token is not known here");
  expect((await call("GET", "tokens")).text).not.toContain(id);
});

test.each([
  ["the same machine with a server token", "server", other, 0],
  ["the same machine with a worker token", "worker", other, 1],
  ["another machine", "server", createKey(), 1],
])(
  "the credential exposure warning clears only if the removed server rejoins as a server: %s",
  async (_, role, former, exposures) => {
    const { join, storage, token, world } = await setUp(role);
    await putRecord(storage, removedMemberKey("w1"), { keys: [other.publicKey] });
    await storage.txn({ compare: [], success: [putRemovedServerOp("w1")], failure: [] });
    const text = rejoinProofPayload({ token: parseToken(token)!, version: "", nowMs: world.clock.now(), node, keys });
    expect((await join({ formerProofs: [proofOfPossession.create(former.key, text)] })).code).toBe(201);
    expect(await readCredentialExposures(storage)).toHaveLength(exposures);
  },
);

test("nodes cannot join during a credential rotation", async () => {
  const { join, storage, world } = await setUp("server");
  const coordinator = new RotationCoordinator({ world, storage, pki });
  const id = await coordinator.start();
  expect(formatErrorResponse(await join())).toStartWith("409 its credentials are being replaced");
  await coordinator.cancel(id);
  expect((await join()).code).toBe(201);
});

describe("a join request", () => {
  const malformed = "400 the body is not a request to join; is the other node running the same version?";
  test.each<[string, object]>([
    [malformed, { keys: undefined }],
    [malformed, { node: { ...node, name: "../w1" } }],
    [malformed, { keys: { ...keys, dns: "no key" } }],
    ["400 the request is not signed by the kubelet key;", { keys: { ...keys, kubelet: other.publicKey } }],
    ["400 kubernetes is a name of the API server;", { node: { ...node, name: "kubernetes" } }],
    ["400 this node runs v1.1.0, the cluster v1.37.0;", { version: "v1.1.0" }],
    ["401 the token is not known here", { token: { id: "a", secret: "b" } }],
    ["409 a node called m1 has joined before", { node: { ...node, name: "m1" } }],
  ])("changes nothing and fails with %s", async (failure, change) => {
    const { join, storage } = await setUp();
    const { revision } = storage;
    expect(formatErrorResponse(await join(change))).toStartWith(failure);
    expect(storage.revision).toBe(revision);
  });

  test("is throttled after twenty invalid tokens", async () => {
    const { join } = await setUp();
    const guess = () => join({ token: { id: "a", secret: "b" } });
    for (let count = 0; count < 20; count++) await guess();
    expect(formatErrorResponse(await guess())).toBe("429 too many wrong tokens were tried; wait ten seconds");
  });

  test.each([
    ["worker", { [serverLabel]: "true", a: "b" }, { a: "b" }],
    ["server", { [serverLabel]: "true" }, { [serverLabel]: "true" }],
    ["worker", undefined, undefined],
  ])("as a %s turns the Node's labels %j into %j", async (role, labels, expected) => {
    const { join, addNode, client } = await setUp(role);
    await addNode(workerRecord("w1", { keys }), { metadata: { labels } });
    expect((await join()).code).toBe(201);
    expect<unknown>((await findNode(client, "w1"))!.metadata.labels).toEqual(expected);
  });
});

test("anyone can read the CA certificates", async () => {
  const { call } = await newCluster();
  const { text, headers } = await call("GET", "ca", undefined, null);
  expect([text, headers.get("content-type")]).toEqual([pki.ca.trusted, "application/x-pem-file"]);
  const [ca, kubeletCa] = [pki.ca, pki.kubeletCa].map(({ trusted }) => ({ trusted, signing: fingerprintOf(trusted) }));
  expect((await call("GET", "ca?format=json", undefined, null)).body).toEqual({
    authorities: { ca, "kubelet-client-ca": kubeletCa },
    rotationProofs: [],
    ipFamilies: ["IPv4"],
    server: "m1",
  });
});

test("disputing a node name held by another instance requires proof of membership", async () => {
  const { call, storage } = await newCluster();
  const ask = (change: object) => call("POST", "membership", { ...membership, ...change }, null);
  await putNodeRecord(storage, workerRecord("w1", { keys }));
  expect((await ask({})).body).toEqual(member);
  expect((await ask({ instance: "second" })).body).toEqual({ ...member, claim: "free" });
  await recordHeartbeat(storage, {
    node: "w1",
    instance: { id: "first", address: "" },
    ttlSeconds: 10,
    isOnlyServer: false,
  });
  expect((await ask({ instance: "second", proofs: [] })).body).toEqual({ type: "unknown" });
  expect((await ask({ instance: "second" })).body).toEqual({ ...member, claim: "contested" });
  expect(formatErrorResponse(await ask({ proofs: "" }))).toBe(
    "400 the body must have the name, the role, the member id and the proofs of a node",
  );
});

describe("renewing certificates", () => {
  async function renew(record: ReturnType<typeof workerRecord>, proof: unknown = prove(renewalProofPayload("w1"))) {
    const { call, storage } = await newCluster();
    await putNodeRecord(storage, record);
    return call("POST", "certificates", { name: "w1", proof }, null);
  }

  test("a worker gets certificates for the keys in its record", async () => {
    const { body, text } = await renew(workerRecord("w1", { keys }));
    expect(extractPublicKey(body.files["pki/kubelet.crt"])).toBe(own.publicKey);
    expect(text).not.toContain("PRIVATE KEY");
  });

  test.each([
    ["another node's key", workerRecord("w2", { keys })],
    ["a worker's proxy key", workerRecord("w1", { keys: { ...keys, kubelet: other.publicKey, proxy: own.publicKey } })],
    ["a worker's node key", workerRecord("w1", { nodeKey: own.publicKey })],
    ["a server's node key, which a stolen disk has", serverRecord(2, { name: "w1", nodeKey: own.publicKey })],
  ])("fails with %s", async (_title, record) => {
    expect(formatErrorResponse(await renew(record))).toStartWith(
      "401 no node called w1 has joined with this key; to join again",
    );
  });

  test("rejects a missing proof, or a proof made for another request", async () => {
    const record = workerRecord("w1", { keys });
    expect(formatErrorResponse(await renew(record, null))).toBe("400 name and proof must be strings");
    expect(formatErrorResponse(await renew(record, membership.proofs[0]))).toEndWith(rejoinAdvice);
  });
});

test("only an eligible worker that was promoted gets the CA keys", async () => {
  const { call, storage, clientOf } = await newCluster();
  const user = nodeUser("m2");
  for (const fields of [{ role: "worker" }, { isEligible: false }] as const) {
    await putNodeRecord(storage, serverRecord(2, fields));
    expect(formatErrorResponse(await call("POST", "promotion", {}, user))).toBe(
      "409 m2 is a worker and has not been promoted",
    );
  }
  await putNodeRecord(storage, serverRecord(2));
  expect(formatErrorResponse(await call("POST", "promotion", {}, { ...user, groups: nodeUser("w1").groups }))).toBe(
    "409 this is not the worker m2",
  );
  expect(formatErrorResponse(await call("POST", "promotion"))).toBe('404 there is no node "" in the cluster');
  const response = await clientOf(user).raw(clusterApiPaths.promotion, { method: "POST" });
  expect(promotionFormat.unpack(await response.bytes())).toMatchObject({
    memberId: 2,
    clusterId: "cluster-1",
    files: { "pki/ca.key": pki.ca.key, "encryption.keys": "encryption keys" },
  });
});

test("a worker's certificate is accepted by a replica that lags, and by a replica without a quorum", async () => {
  const { storage, faults } = await newCluster();
  const proxy = { username: "system:kube-proxy", groups: [workerGroup("w1")], publicKey: keys.proxy };
  const range = storage.range.bind(storage);
  const { revision } = storage;
  await putNodeRecord(storage, workerRecord("w1", { keys }));
  faults.range = (request) => range(request.serializable ? { ...request, revision } : request);
  expect(await isNodeCertificateAccepted(storage, proxy)).toBe(true);
  faults.range = (request) => (request.serializable ? range(request) : Promise.reject(new Error("no quorum")));
  expect(await isNodeCertificateAccepted(storage, proxy)).toBe(true);
  for (const change of [
    { publicKey: undefined },
    { username: "system:node:w1", groups: [] },
    { username: "oidc:system:node:w1", groups: ["system:nodes"] },
  ]) {
    expect(isNodeCertificateAccepted(storage, { ...proxy, ...change })).toBeUndefined();
  }
});

describe("a joining node", () => {
  /** Serves the cluster over TLS. `overrides` replaces responses, by method. */
  async function listen({ certificate: cert, key } = pki.apiServer) {
    const cluster = await setUp();
    const { world, token, api } = cluster;
    const overrides = new Map<string, () => Response>();
    const methods: string[] = [];
    const server = Bun.serve({
      hostname: "127.0.0.1",
      port: 0,
      tls: { cert, key },
      fetch(request) {
        methods.push(request.method);
        return overrides.get(request.method)?.() ?? api.server.handle(request, undefined);
      },
    });
    const peer = { address: "127.0.0.1", port: server.port! };
    return {
      ...cluster,
      overrides,
      methods,
      url: server.url.origin,
      tokenFor: (ca: string) => formatToken({ ...parseToken(token)!, caHash: fingerprintOf(ca) }),
      join: (options: Partial<JoinOptions> = {}) =>
        joinCluster({
          world,
          peer,
          token,
          version: "v1.37.0",
          keys: { keys, prove, areNew: true },
          describeNode: () => node,
          ...options,
        }),
      ask: (question: Partial<MembershipQuery> = {}) =>
        queryMembership({ peer, trusted: pki.ca.trusted, token: undefined, request: membership, ...question }),
      [Symbol.asyncDispose]: () => server.stop(true),
    };
  }
  const foreignCa = pki.frontProxyCa.certificate;

  test("receives certificates and settings, and is then a member", async () => {
    await using cluster = await listen();
    const { join, ask, call, token } = cluster;
    const { files, ...answer } = await join();
    expect(answer).toEqual({
      clusterFormat: 3,
      role: "worker",
      clusterId: "cluster-1",
      memberId: 0,
      settings,
      servers,
      observedAddress: node.address,
    });
    expect(extractPublicKey(files["pki/kubelet.crt"]!)).toBe(own.publicKey);
    expect(Object.keys(files).filter((path) => !path.endsWith(".crt"))).toEqual([]);
    expect((await call("GET", "tokens")).body).toMatchObject([
      { uses: 1, lastUsed: "2026-01-01T00:00:00.000Z", lastUsedBy: "w1" },
    ]);
    expect(await ask()).toEqual({ ...member, isRelated: true });
    expect(await ask({ trusted: foreignCa, token })).toEqual({ ...member, isRelated: false });
  });

  test("reclaims its name and its pod CIDRs with a previous key", async () => {
    await using cluster = await listen();
    const podCIDRs = ["10.42.7.0/24", "fd00::/64"];
    await cluster.addNode(workerRecord("w1", { nodeKey: other.publicKey }), {
      spec: { podCIDR: podCIDRs[0], podCIDRs },
    });
    await expect(cluster.join()).rejects.toThrow("the cluster refuses this node: a node called w1 has joined before");
    const answer = await cluster.join({ proveFormerKeys: (text) => [proofOfPossession.create(other.key, text)] });
    expect(answer.nodePodCidr).toBe("10.42.7.0/24,fd00::/64");
    expect((await readNodeRecord(cluster.storage, "w1"))?.keys).toEqual(keys);
  });

  test("sends nothing to a cluster with another CA", async () => {
    await using cluster = await listen();
    const token = cluster.tokenFor(foreignCa);
    await expect(cluster.join({ token: "text" })).rejects.toMatchObject({
      name: "JoinError",
      message: expect.stringContaining("is not a join token"),
    });
    await expect(cluster.join({ token })).rejects.toThrow(`${cluster.url} belongs to another cluster than the token`);
    for (const each of [token, undefined])
      await expect(cluster.ask({ trusted: foreignCa, token: each })).rejects.toThrow(
        "has a CA that neither this node nor the token trusts",
      );
    expect(cluster.methods).not.toContain("POST");
  });

  test("sends nothing to an impostor that has copied the CA certificate", async () => {
    await using cluster = await listen(pki.kubeletServer);
    await expect(cluster.join()).rejects.toBeInstanceOf(JoinUnconfirmedError);
    await expect(cluster.ask()).rejects.toThrow();
    expect(cluster.methods).toEqual(["GET", "GET"]);
  });

  test("follows a CA rotation from the CA that it knows", async () => {
    await using cluster = await listen();
    const newest = fingerprintOf(pki.ca.certificate);
    const proof = proofOfPossession.create(
      pki.frontProxyCa.key,
      rotationProofPayload(fingerprintOf(foreignCa), newest),
    );
    const rotationProofs = [{ before: foreignCa, after: pki.ca.certificate, proof }];
    await putRecord(cluster.storage, caRecordKey("ca"), { name: "ca", newest, rotationProofs });
    await cluster.join({ token: cluster.tokenFor(foreignCa) });
    expect(await cluster.ask({ trusted: foreignCa })).toEqual({ ...member, isRelated: true });
  });

  test("recognizes its cluster during a CA rotation", async () => {
    await using cluster = await listen();
    const { body } = await cluster.call("GET", "ca?format=json");
    body.authorities.ca.trusted += foreignCa;
    cluster.overrides.set("GET", () => Response.json(body));
    expect(await cluster.ask()).toEqual({ type: "unknown", isRelated: true });
  });

  test("does not mistake a timeout for a refusal, because the write may still commit", async () => {
    await using cluster = await listen();
    cluster.overrides.set("POST", () => Response.json({ message: "timed out" }, { status: 500 }));
    await expect(cluster.join()).rejects.toBeInstanceOf(JoinUnconfirmedError);
    await expect(cluster.join()).rejects.toThrow('"agent status"');
  });

  test("explains unexpected responses", async () => {
    await using cluster = await listen();
    const { overrides, url, join, ask } = cluster;
    overrides.set("POST", () => new Response("<html>", { status: 502 }));
    await expect(join()).rejects.toThrow(`the cluster did not confirm the join: ${url} answered 502`);
    await expect(ask()).rejects.toThrow(`${url} answered 502`);
    overrides.set("POST", () => new Response("<html>"));
    await expect(join()).rejects.toThrow(/^invalid response from .*answer to a join request.*; use the same version$/);
    overrides.set("GET", () => new Response("<html>"));
    await expect(join()).rejects.toThrow(`${url} is not a node of a kubun cluster (it returned 200)`);
  });

  test("retries three times if the connection is reset, but not if it is refused", async () => {
    await using cluster = await listen();
    using listener = Bun.listen({
      hostname: "127.0.0.1",
      port: 0,
      tls: { cert: pki.apiServer.certificate, key: pki.apiServer.key },
      socket: { data: (socket) => socket.terminate() },
    });
    const after = mock((_ms: number, callback: () => void) => {
      callback();
      return () => undefined;
    });
    const world = { clock: { ...cluster.world.clock, after } };
    for (const port of [listener.port, 1]) {
      await expect(cluster.join({ world, peer: { address: "127.0.0.1", port } })).rejects.toThrow(
        /cannot be reached .*; is it up, and is the port open\?$/,
      );
      expect(after.mock.calls.map(([ms]) => ms)).toEqual([250, 500, 750]);
    }
  });
});
