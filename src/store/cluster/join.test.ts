import { describe, expect, test } from "bun:test";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { createMemoryStorage } from "#store/mvcc/index.ts";
import { putRecord, readRecord, serverRecord, workerRecord } from "#test/support/node-records.ts";
import { putClusterFormatOp } from "./cluster-format.ts";
import { ApiAddressLease } from "./api-address.ts";
import { JoinRejection, JoinService, type JoinOptions, serverAddresses } from "./join.ts";
import { type JoinRequest, type MembershipRequest, membershipProofPayload, rejoinProofPayload } from "./protocol.ts";
import {
  encodeRecord,
  removedMemberKey,
  nodeRecordKey,
  type NodeRecord,
  putNodeRecord,
  readNodeRecords,
} from "./records.ts";
import {
  formatToken,
  newToken,
  parseToken,
  tokenKey,
  tokenRejectionReason,
  type TokenRecord,
  withTokenUse,
} from "./token.ts";

const sha256Hex = (text: string) => `hash of ${text}`;
const sign = (key: string, text: string) => `${text}, signed by ${key}`;
const settings = {
  podCidr: "10.42.0.0/16",
  serviceCidr: "10.43.0.0/16",
  dnsAddress: "10.43.0.10",
  clusterDomain: "cluster.local",
  nodePorts: { first: 30000, last: 32767 },
};

describe("join tokens", () => {
  const user = { node: "a", key: "k" };

  test("round-trip through formatting and parsing; other strings are rejected", () => {
    const token = newToken("a".repeat(43), createFakeWorld().random);
    expect(parseToken(` ${formatToken(token)}\n`)).toEqual(token);
    for (const text of ["", "kubun1", "kubun2.a.b.c", formatToken(token).slice(0, -1), `${formatToken(token)}.x`]) {
      expect(parseToken(text)).toBeUndefined();
    }
  });

  test("are URL-safe, and each part has a fixed length", () => {
    const bytes = (length: number) => new Uint8Array(length).fill(0xfb);
    const token = newToken("a".repeat(43), { ...createFakeWorld().random, bytes });
    const text = `kubun1.${token.caHash}.__v7-_v7.-_v7-_v7-_v7-_v7-_v7-w`;
    expect(formatToken(token)).toBe(text);
    const parts = text.split(".");
    for (const [at, part] of parts.entries()) expect(parseToken(parts.with(at, `${part}a`).join("."))).toBeUndefined();
  });

  test.each(["", "ab", "abcd", "xbc", "axc", "abx"])("the hash %j does not match abc", (secretSha256) => {
    const record: TokenRecord = { id: "x", role: "server", secretSha256: "abc", createdMs: 0, expiresMs: 0 };
    expect(tokenRejectionReason(record, { secretSha256, nowMs: 0, user })).toContain("not known");
  });

  test("record the machines that used them only if they have a usage limit", () => {
    const record: TokenRecord = { id: "x", role: "worker", secretSha256: "h", createdMs: 0, expiresMs: 0 };
    expect(withTokenUse(record, user, 7)).toEqual({ ...record, uses: 1, lastUse: { node: "a", atMs: 7 } });
    const used = withTokenUse(withTokenUse({ ...record, maxUses: 2 }, user, 7), { ...user, node: "b" }, 8);
    const refusalOf = (node: string) =>
      tokenRejectionReason(used, { secretSha256: "h", nowMs: 9, user: { ...user, node } });
    expect(["a", "b", "c"].map(refusalOf)).toEqual([undefined, undefined, expect.stringContaining("used by a, b;")]);
  });

  test("an unknown ID and a wrong secret produce the same error; expired tokens are rejected", () => {
    const record: TokenRecord = { id: "x", role: "server", secretSha256: "h", createdMs: 0, expiresMs: 100 };
    const unknown = tokenRejectionReason(undefined, { secretSha256: "h", nowMs: 0, user });
    expect(unknown).toContain("not known");
    expect(tokenRejectionReason(record, { secretSha256: "other", nowMs: 0, user })).toBe(unknown);
    expect(tokenRejectionReason(record, { secretSha256: "h", nowMs: 99, user })).toBeUndefined();
    expect(tokenRejectionReason(record, { secretSha256: "h", nowMs: 100, user })).toContain("expired");
    expect(tokenRejectionReason({ ...record, expiresMs: 0 }, { secretSha256: "h", nowMs: 1e15, user })).toBeUndefined();
    const future = { ...record, createdMs: 1e9, expiresMs: 2e9 };
    expect(tokenRejectionReason(future, { secretSha256: "h", nowMs: 0, user })).toContain("the clock was set back");
  });

  test("a used token is rejected, except when the same machine retries under the same name", () => {
    const fresh: TokenRecord = { id: "x", role: "server", secretSha256: "h", createdMs: 0, expiresMs: 0, maxUses: 1 };
    const used = withTokenUse(fresh, user, 7);
    const refusalOf = (other: Partial<typeof user>) =>
      tokenRejectionReason(used, { secretSha256: "h", nowMs: 0, user: { ...user, ...other } });
    expect(refusalOf({})).toBeUndefined();
    expect(refusalOf({ key: "another" })).toContain("the token was used by a;");
    expect(refusalOf({ node: "b" })).toContain("the token was used by a;");
    expect(withTokenUse(used, user, 8)).toEqual({ ...used, lastUse: { node: "a", atMs: 8 } });
  });
});

async function setUp(more: Partial<JoinOptions> = {}) {
  const world = createFakeWorld();
  const storage = createMemoryStorage(world);
  for (const id of ["server", "worker", "once"] as const) {
    const [role, limit] = id === "once" ? (["server", { maxUses: 1 }] as const) : [id, {}];
    const record: TokenRecord = { id, role, secretSha256: sha256Hex("s"), createdMs: 0, expiresMs: 0, ...limit };
    await storage.txn({
      compare: [],
      success: [{ type: "put", key: tokenKey(id), value: encodeRecord(record) }],
      failure: [],
    });
  }
  const service = new JoinService({
    world,
    storage,
    clusterId: "c",
    settings,
    version: "v1.36.2+kubun",
    hasMembers: true,
    maxVoters: 3,
    sha256Hex,
    isSignature: (key, text, signature) => signature === sign(key, text),
    nodeState: () => Promise.resolve("absent"),
    answersAt: async () => true,
    files: ({ role }) => Promise.resolve({ role }),
    ...more,
  });
  const request = (name: string, node: Partial<JoinRequest["node"]> = {}, token = "server", key = ""): JoinRequest => ({
    token: { id: token, secret: "s" },
    version: "v1.36.0",
    nowMs: world.clock.now(),
    node: {
      name,
      requestedRole: "auto",
      address: "127.0.0.9",
      apiPort: 6443,
      zone: "",
      peerAddress: "10.0.0.9:2380",
      ...node,
    },
    keys: { "kubelet-server": "", kubelet: key, proxy: "", dns: "" },
    proof: "",
  });
  return { world, storage, service, request };
}

async function refusal(work: Promise<unknown>): Promise<string> {
  return work.then(
    () => "joined",
    (error: unknown) => (error instanceof JoinRejection ? `${error.reason}: ${error.message}` : String(error)),
  );
}

describe("joining", () => {
  test.each([
    ["in the network of the servers", {}, "server"],
    ["that calls in the other IP family", { observedAddress: "2001:db8::9", dialedAddress: "2001:db8::1" }, "server"],
    ["that calls the floating API address", { dialedAddress: "10.0.0.50" }, "server"],
    ["behind NAT", { observedAddress: "203.0.113.7" }, "worker"],
    ["that reaches its server through NAT", { dialedAddress: "203.0.113.1" }, "worker"],
    ["whose firewall drops the connections of Raft", { answers: false }, "worker"],
  ] as const)("a node %s starts with the right role", async (_where, input, role) => {
    const { observedAddress, dialedAddress, answers } = {
      observedAddress: "10.0.0.9",
      dialedAddress: "10.0.0.1",
      answers: true,
      ...input,
    };
    const { service, storage, request } = await setUp({ answersAt: async () => answers });
    await new ApiAddressLease(storage).configure({ node: "first", value: "10.0.0.50", port: 6443 });
    await service.join(request("first", { address: "10.0.0.1" }), "127.0.0.1");
    const answer = await service.join(
      request("second", { address: "10.0.0.9", dialedAddress, requestedRole: "voter" }),
      observedAddress,
    );
    expect(answer).toMatchObject({ role, files: { role }, awaitsPeering: role === "worker" || undefined });
  });

  test("nodes join as servers up to the target server count, then as workers, even when joining concurrently", async () => {
    const { service, storage, request } = await setUp();
    const answers = await Promise.all(["a", "b", "c", "d", "e"].map((name) => service.join(request(name))));
    expect(answers.map(({ role }) => role).sort()).toEqual(["server", "server", "server", "server", "worker"]);
    const records = await readNodeRecords(storage);
    expect(new Set(records.map(({ memberId }) => memberId)).size).toBe(5);
    expect(records.every(({ role, memberId, isEligible }) => (role === "server") === memberId > 0 && isEligible)).toBe(
      true,
    );
  });

  test("the token and --role decide the role", async () => {
    const { service, request } = await setUp({ maxVoters: 1 });
    expect((await service.join(request("w", {}, "worker"))).role).toBe("worker");
    expect((await service.join(request("x", { requestedRole: "worker" }))).role).toBe("worker");
    expect((await service.join(request("v", { requestedRole: "voter" }))).role).toBe("server");
    expect((await service.join(request("y", { requestedRole: "voter" }, "worker"))).role).toBe("worker");
  });

  test("a node that rejoins without its data is a new member under the old name", async () => {
    const { service, storage, request } = await setUp();
    const first = await service.join(request("a"));
    const second = await service.join(request("a"));
    expect(second.memberId).not.toBe(first.memberId);
    expect((await readNodeRecords(storage)).map(({ name, memberId }) => [name, memberId])).toEqual([
      ["a", second.memberId],
    ]);
  });

  test("replacing a node requires its keys or a server token, not just a worker token", async () => {
    const { service, storage, request } = await setUp();
    await service.join(request("server"));
    await service.join(request("worker", {}, "worker", "its key"));
    const before = await readNodeRecords(storage);
    for (const name of ["server", "worker"]) {
      expect(await refusal(service.join(request(name, {}, "worker", "another key")))).toStartWith(
        `Conflict: a node called ${name} has joined before, with other keys`,
      );
    }
    expect(await readNodeRecords(storage)).toEqual(before);
    // The keys are public, so a request that presents them must change nothing.
    expect((await service.join(request("worker", { address: "10.0.0.66" }, "worker", "its key"))).role).toBe("worker");
    expect(await readNodeRecords(storage)).toEqual(before);
    expect(await refusal(service.join(request("worker", {}, "server", "a new key")))).toBe("joined");
  });

  const again = (request: JoinRequest, formerKey: string): JoinRequest => ({
    ...request,
    formerProofs: [sign(formerKey, rejoinProofPayload(request))],
  });

  test("with a worker token and its former key, a node can reclaim its own name but no other", async () => {
    let state: "absent" | "ready" = "absent";
    const { service, storage, request } = await setUp({ nodeState: () => Promise.resolve(state) });
    for (const name of ["a", "b"]) await service.join(request(name, {}, "worker", `key of ${name}`));
    const former = { type: "put", key: removedMemberKey("c"), value: encodeRecord({ keys: ["key of c"] }) } as const;
    await storage.txn({ compare: [], success: [former], failure: [] });
    state = "ready";
    for (const name of ["b", "c"]) {
      const own = again(request(name, {}, "worker", "new key"), `key of ${name}`);
      expect(await refusal(service.join(again(own, "key of a")))).toStartWith("Conflict");
      // An intercepted proof is not valid with another machine's keys.
      expect(await refusal(service.join({ ...own, keys: { ...own.keys, kubelet: "thief" } }))).toStartWith("Conflict");
      expect(await refusal(service.join(own))).toBe("joined");
      expect(await refusal(service.join(own))).toBe("joined");
      const later = again(request(name, {}, "worker", "third key"), `key of ${name}`);
      expect(await refusal(service.join(later))).toStartWith("Conflict");
    }
  });

  test("a node is a member if the record has its key and, for a server, its member ID", async () => {
    const { service, request } = await setUp();
    const { memberId } = await service.join(request("a", {}, "server", "key"));
    const typeOf = async (key: string, more: Partial<MembershipRequest> = {}) =>
      (
        await service.membership({
          name: "a",
          role: "server",
          memberId,
          proofs: [sign(key, membershipProofPayload("a"))],
          ...more,
        })
      ).type;
    expect(await typeOf("key")).toBe("member");
    expect(await typeOf("key", { role: "worker", memberId: 0 })).toBe("member");
    expect(await typeOf("key", { memberId: memberId + 1 })).toBe("former");
    expect(await typeOf("another key")).toBe("unknown");
    expect(await typeOf("key", { name: "b" })).toBe("unknown");
  });

  test("of ten machines sharing a single-use token, one joins, and only that one can retry", async () => {
    const { service, storage, request } = await setUp();
    const names = [..."abcdefghij"];
    const joining = (name: string) => service.join(request(name, {}, "once", `key of ${name}`));
    const outcomes = await Promise.all(names.map((name) => refusal(joining(name))));
    const winner = names[outcomes.indexOf("joined")]!;
    expect(outcomes.filter((each) => each.startsWith("Unauthorized: the token was used by"))).toHaveLength(9);
    expect((await readNodeRecords(storage)).map(({ name }) => name)).toEqual([winner]);
    expect(await refusal(joining(winner))).toBe("joined");
    expect(await refusal(service.join(request(winner, {}, "once", "another key")))).toStartWith("Unauthorized");
    expect(await refusal(service.join(request("k", {}, "once", `key of ${winner}`)))).toStartWith("Unauthorized");
  });

  test("a removed worker cannot rejoin with its exhausted token", async () => {
    const { service, storage, request } = await setUp();
    const own = request("a", {}, "once", "key of a");
    await service.join(own);
    await storage.txn({ compare: [], success: [{ type: "delete", key: nodeRecordKey("a") }], failure: [] });
    expect(await refusal(service.join(own))).toStartWith("Unauthorized: the token was used by a");
  });

  test("a node with a mismatched pod network mode is rejected", async () => {
    const builtIn = await setUp();
    const cni = await setUp({ settings: { ...settings, podNetwork: "cni" } });
    const join = ({ service, request }: typeof cni, name: string, podNetwork?: "built-in" | "cni") =>
      refusal(service.join(request(name, { podNetwork })));
    expect(await join(builtIn, "a", "cni")).toEndWith("uses the built-in pod network; omit --pod-network cni");
    expect(await join(cni, "a", "built-in")).toContain("a CNI plugin provides this cluster's pod network");
    expect([await join(cni, "a", "cni"), await join(cni, "b")]).toEqual(["joined", "joined"]);
  });

  test("a join rejection suggests a fix", async () => {
    const { service, request, world } = await setUp({
      nodeState: (name) => Promise.resolve(name === "taken" ? "ready" : "absent"),
    });
    const bad = { ...request("a"), token: { id: "server", secret: "wrong" } };
    expect(await refusal(service.join(bad))).toStartWith("Unauthorized: the token is not known here");
    expect(await refusal(service.join(request("taken")))).toContain("choose another name with --node-name");
    expect(await refusal(service.join({ ...request("a"), version: "v1.35.9" }))).toContain("use the same version");
    const late = { ...request("a"), nowMs: world.clock.now() - 3_600_000 };
    expect(await refusal(service.join(late))).toContain("the clocks differ by 3600 s");
  });

  test("a binary must support the cluster's format, even if the switch happens during the join", async () => {
    const raise = () => storage.txn({ compare: [], success: [putClusterFormatOp(4)], failure: [] });
    const { service, request, storage } = await setUp({ nodeState: () => raise().then(() => "absent" as const) });
    expect(await refusal(service.join(request("old")))).toStartWith(
      "BadRequest: the cluster has format 4, and this node's binary supports none above 3;",
    );
    expect((await storage.range({ key: "/kubun/nodes/old" })).kvs).toEqual([]);
  });

  test("a joining node learns the cluster's format, not the highest that it supports", async () => {
    const { service, request, storage } = await setUp();
    await storage.txn({ compare: [], success: [putClusterFormatOp(4)], failure: [] });
    expect((await service.join({ ...request("new"), clusterFormatMax: 5 })).clusterFormat).toBe(4);
  });

  test("a worker token cannot take the name of an existing Node that has no member record", async () => {
    const { service, request } = await setUp({ nodeState: () => Promise.resolve("not ready") });
    expect(await refusal(service.join(request("a", {}, "worker")))).toContain('first run "kubectl delete node a"');
    expect(await refusal(service.join(request("a")))).toBe("joined");
  });

  test("invalid tokens are rate limited to twenty in ten seconds; valid tokens are always accepted", async () => {
    const { service, request, world } = await setUp();
    const guess = () => service.join({ ...request("a"), token: { id: "server", secret: "guess" } });
    for (let i = 0; i < 20; i++) expect(await refusal(guess())).toStartWith("Unauthorized");
    expect(await refusal(guess())).toStartWith("TooManyRequests");
    expect(await refusal(service.join(request("a")))).toBe("joined");
    await world.advance(10_000);
    expect(await refusal(guess())).toStartWith("Unauthorized");
  });
});

describe("a new node's member record", () => {
  const peerAddress = "10.0.0.9:2380";
  const server = {
    role: "server",
    memberId: expect.any(Number),
    admittedMs: expect.any(Number),
    isEligible: true,
    peerAddress,
  } as const;
  const waiting = { isEligible: true, peerAddress, awaitsPeering: true } as const;
  const external = { externalAddresses: ["203.0.113.1"] };
  const dialedAddress = "192.0.2.1";

  test.each<[string, Partial<JoinRequest["node"]>, NodeRecord[], Partial<NodeRecord>]>([
    ["with --role worker", { requestedRole: "worker" }, [], { requestedRole: "worker" }],
    ["through an HTTP proxy", {}, [serverRecord(1, { address: "2001:db8::1" })], waiting],
    ["through a worker", { dialedAddress: "192.0.2.100" }, [serverRecord(1), workerRecord("w1")], waiting],
    [
      "through a server's pod endpoint",
      { dialedAddress },
      [serverRecord(2), serverRecord(3, { endpoint: dialedAddress })],
      server,
    ],
    ["one server with an external address", { dialedAddress }, [serverRecord(1, external)], server],
    ["servers that may be at several sites", { dialedAddress }, [serverRecord(1, external), serverRecord(2)], waiting],
    [
      "many workers",
      { dialedAddress },
      [serverRecord(1), ...["w1", "w2", "w3"].map((name) => workerRecord(name))],
      server,
    ],
    [
      "enough servers with --role voter",
      { dialedAddress, requestedRole: "voter" },
      [1, 2, 3, 4].map((id) => serverRecord(id)),
      { ...server, requestedRole: "voter" },
    ],
    [
      "in place of one of enough servers",
      { dialedAddress },
      [serverRecord(9, { name: "a" }), ...[1, 2, 3].map((id) => serverRecord(id))],
      server,
    ],
  ])("has the expected fields after joining %s", async (_title, node, records, expected) => {
    const { service, storage, request } = await setUp();
    for (const record of records) await putNodeRecord(storage, record);
    const own = request("a", { address: "192.0.2.100", ...node });
    await service.join(own);
    expect((await readNodeRecords(storage))[0]).toEqual(workerRecord("a", { keys: own.keys, ...expected }));
  });

  test("with an external etcd, has the server role and no member ID, regardless of the server count", async () => {
    const { service, storage, request } = await setUp({ hasMembers: false, maxVoters: 1 });
    for (const name of ["c", "b", "a"]) await service.join(request(name), "203.0.113.7");
    expect((await readNodeRecords(storage))[0]).toMatchObject({ role: "server", memberId: 0, peerAddress: "" });
  });

  test("allows promotion only after a join with a server token", async () => {
    const { service, storage, request } = await setUp();
    const own = request("a", { address: "192.0.2.100" }, "worker");
    await putRecord(storage, removedMemberKey("a"), { keys: [] });
    await service.join(own);
    expect(await readNodeRecords(storage)).toEqual([workerRecord("a", { keys: own.keys })]);
    expect(await readRecord(storage, removedMemberKey("a"))).toBeUndefined();
    expect((await service.join(request("a"))).role).toBe("server");
    // A worker token must not fetch the server's files by repeating its request.
    expect(await refusal(service.join(own))).toEndWith(
      'first run "agent member remove a" on a server, which deletes no volume',
    );
  });

  test("is not written if its token is deleted during the join", async () => {
    const { service, storage, request } = await setUp({
      async nodeState() {
        await storage.txn({ compare: [], success: [{ type: "delete", key: tokenKey("server") }], failure: [] });
        return "absent" as const;
      },
    });
    expect(await refusal(service.join(request("a")))).toStartWith("Unauthorized: the token is not known here");
    expect(await readNodeRecords(storage)).toEqual([]);
  });

  test("is not written after ten conflicts with other joins", async () => {
    let conflicts = 0;
    const { service, storage, request } = await setUp({
      async nodeState() {
        await putNodeRecord(storage, workerRecord(`w${conflicts++}`));
        return "absent" as const;
      },
    });
    expect(await refusal(service.join(request("a")))).toBe(
      "Conflict: too many nodes are joining at the same time; try again",
    );
    expect(conflicts).toBe(10);
  });
});

test("a healthy node's name can be reused only to retry a rejoin", async () => {
  const { service, storage, request } = await setUp({ nodeState: async () => "ready" });
  const own = request("m1", {}, "server", "key");
  await putNodeRecord(storage, serverRecord(1, { keys: own.keys }));
  const formerProofs = ["by a key that the first request replaced"];
  for (const each of [own, { ...request("m1"), formerProofs }]) {
    expect(await refusal(service.join(each))).toMatch(
      /^Conflict: a healthy node called m1 .* try again in ten seconds\)$/,
    );
  }
  expect(await refusal(service.join({ ...own, formerProofs }))).toBe("joined");
});

test("a rejected node name takeover lists every reason", async () => {
  const { service, storage, request } = await setUp({ nodeState: async () => "not ready" });
  const join = () => refusal(service.join(request("m1", {}, "worker")));
  expect(await join()).toStartWith("Conflict: there is a Node called m1;");
  await putNodeRecord(storage, serverRecord(1));
  expect(await join()).toContain('first run "agent member remove m1" and "kubectl delete node m1" on');
});

test("a join tolerates up to a minute of clock skew", async () => {
  const { service, request, world } = await setUp();
  const join = (skewMs: number) => refusal(service.join({ ...request("a"), nowMs: world.clock.now() + skewMs }));
  expect(await join(60_000)).toBe("joined");
  expect(await join(60_001)).toStartWith("BadRequest: the clocks differ by 60 s");
});

test.each([
  ["removed", "worker"],
  ["removed", "server"],
  ["promoted", "worker"],
  ["demoted", "server"],
] as const)("a %s %s is recognized as a former member", async (name, role) => {
  const { service, storage } = await setUp();
  await putRecord(storage, removedMemberKey("removed"), { keys: ["other key", "key"] });
  await putNodeRecord(storage, serverRecord(0, { name: "promoted", nodeKey: "key" }));
  await putNodeRecord(storage, workerRecord("demoted", { nodeKey: "key" }));
  const proofs = ["invalid", sign("key", membershipProofPayload(name))];
  expect(await service.membership({ name, role, memberId: 0, proofs })).toEqual({ type: "former" });
});

test("a node on another host gets a server's pod endpoint instead of its loopback address", () => {
  const local = { address: "127.0.0.1" };
  const endpoint = "10.42.0.1";
  const externalAddresses = ["203.0.113.1"];
  const records = [
    serverRecord(1, { endpoint, externalAddresses }),
    serverRecord(2, { ...local, endpoint }),
    serverRecord(3, local),
    workerRecord("w1"),
  ];
  expect(serverAddresses(records, workerRecord("w1"))).toEqual([
    { name: "m1", port: 6443, address: "192.0.2.1", externalAddresses },
    { name: "m2", port: 6443, address: endpoint },
    { name: "m3", port: 6443, ...local },
  ]);
  for (const asking of [undefined, workerRecord("w1", local)])
    expect(serverAddresses(records, asking)[1]).toMatchObject(local);
});
