/** Single steps of a rotation, each from a prepared store. credential-rotation.test.ts runs whole rotations. */
import { describe, expect, mock, spyOn, test } from "bun:test";
import * as v from "valibot";
import { resourceReferences } from "#api/client/index.ts";
import { podNetworkAnnotation } from "#api/kubun/index.ts";
import { signRotation, withSuccessorCas } from "#cluster/certificates/rotation-proofs.ts";
import { startCaRotationTask } from "#cluster/certificates/rotation-task.ts";
import {
  acceptWorkerReport,
  advanceCredentialRotation,
  findCredentialProblems,
  isWorkerKeyExposed,
  KubeletCredentialRenewer,
  readReplacementKeys,
  readRotationNotice,
  rotateServerCredentials,
  RotationCoordinator,
  withApprovedKeys,
  workerRotationReportSchema,
} from "#cluster/credential-rotation/index.ts";
import { reportSigningPayload } from "#cluster/credential-rotation/worker-keys.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { createCa, createKey, proofOfPossession, publicKeyOf, sha256Hex } from "#lib/pki/index.ts";
import {
  caRecordKey,
  type CredentialRotation,
  nodeRecordKey,
  putExposureOp,
  putRemovedServerOp,
  readCredentialRotation,
  readNodeRecord,
  rotationReportKey,
  rotationStoreKey,
  tokenPrefix,
  type WorkerKeys,
  workerKeysSchema,
} from "#store/cluster/index.ts";
import { createMemoryStorage } from "#store/mvcc/index.ts";
import { electLeader, putRecord, readRecord, serverRecord, workerRecord } from "../../support/node-records.ts";
import { pki } from "../cluster/harness.ts";
import { SharedApiServer, startMs } from "../controllers/stepper.ts";

const api = new SharedApiServer();
const { nodes, secrets } = resourceReferences;
const concurrent = "another command has changed the rotation";

async function start(phase?: CredentialRotation["phase"]) {
  const world = createFakeWorld({ startMs });
  const storage = createMemoryStorage(world);
  if (phase)
    await putRecord(storage, rotationStoreKey, {
      id: "1",
      phase,
      startedMs: startMs,
      phaseStartedMs: startMs,
      stalePods: [],
      completedSteps: [],
    });
  const leaderKey = await electLeader(storage);
  async function advance() {
    await advanceCredentialRotation({ world, storage, leaderKey, client: api.client });
    return (await readCredentialRotation(storage))?.phase;
  }
  return { world, storage, leaderKey, advance, coordinator: new RotationCoordinator({ world, storage, pki }) };
}

describe("the leader", () => {
  test("revokes every way to join, in the last step only", async () => {
    const { world, storage, advance } = await start("tokens");
    const keys = [`${tokenPrefix}a`, "/kubun/former-members/a"];
    for (const key of keys) await putRecord(storage, key, {});
    const type = "bootstrap.kubernetes.io/token";
    await api.add(secrets, { metadata: { namespace: "kube-system", name: "token" }, type });
    await api.add(secrets, { metadata: { namespace: "kube-system", name: "other" } });
    await api.add(nodes, { metadata: { name: "bare" } });
    for (const name of ["m1", "removed"])
      await api.add(nodes, { metadata: { name, annotations: { [podNetworkAnnotation]: name } } });
    const remaining = async () => [
      await Array.fromAsync(keys, (key) => readRecord(storage, key)),
      await api.names(secrets),
      (await api.client.list(nodes)).items.flatMap(
        ({ metadata }) => metadata.annotations?.[podNetworkAnnotation] ?? [],
      ),
    ];

    expect([await advance(), ...(await remaining())]).toEqual([
      "tokenKey",
      [{}, {}],
      ["other", "token"],
      ["m1", "removed"],
    ]);
    await putRecord(storage, nodeRecordKey("m1"), serverRecord(1));
    expect([await advance(), ...(await remaining())]).toEqual(["secrets", [undefined, undefined], ["other"], ["m1"]]);
    expect(world.logs.at(-1)).toMatchObject({ message: "credential rotation advanced", fields: { phase: "secrets" } });
  });

  test.each([
    ["nodeKeys", 900_000, "nodeKeys"],
    ["nodeKeys", 900_001, undefined],
    ["secrets", 900_001, "secrets"],
    [undefined, 0, undefined],
  ] as const)("turns %p after %d ms into %p", async (phase, ms, next) => {
    const { world, advance } = await start(phase);
    await world.advance(ms);
    expect<unknown>(await advance()).toBe(next);
  });

  test.each(["nodeKeys", "tokens"] as const)("does not overwrite a rotation that has just left %s", async (phase) => {
    const { world, storage, advance } = await start(phase);
    await world.advance(900_001);
    spyOn(storage, "txn").mockImplementationOnce(async (request) => {
      await putRecord(storage, rotationStoreKey, { ...(await readCredentialRotation(storage)), phase: "authorities" });
      return storage.txn(request);
    });
    expect(await advance()).toBe("authorities");
  });

  test("reports exposures until they are dismissed, and a rotation while it runs, without a quorum", async () => {
    const { storage, coordinator } = await start();
    await storage.txn({
      compare: [],
      success: [
        putRemovedServerOp("m2"),
        putRemovedServerOp("m3"),
        putExposureOp({ type: "abandonedRotation" }),
        putExposureOp({ type: "restore", time: "Monday" }),
      ],
      failure: [],
    });
    expect(await findCredentialProblems(storage)).toMatchSnapshot();
    expect([
      await coordinator.dismissAdvice(),
      await coordinator.dismissAdvice(),
      await findCredentialProblems(storage),
    ]).toEqual([true, false, []]);
    await coordinator.start();
    const range = spyOn(storage, "range");
    expect([
      ...(await findCredentialProblems(storage)),
      ...(await findCredentialProblems(storage, "no quorum")),
    ]).toMatchSnapshot();
    await Promise.all([readRotationNotice(storage), readReplacementKeys(storage)]);
    expect(range.mock.calls.filter(([{ serializable }]) => !serializable)).toEqual([]);
  });

  test("keeps checking CA rotations after a failure, from its own replica and without idle writes", async () => {
    const { world, storage, leaderKey } = await start();
    const range = spyOn(storage, "range").mockImplementationOnce(() => Promise.reject(new Error("closed")));
    const txn = spyOn(storage, "txn");
    const stop = startCaRotationTask({ world, storage, leaderKey });
    await world.advance(10_000);
    stop();
    expect(world.logs).toEqual([
      { level: "warn", message: "failed to advance the CA rotation", fields: { error: new Error("closed") } },
    ]);
    expect([new Set(range.mock.calls.slice(1).map(([{ serializable }]) => serializable)), txn.mock.calls]).toEqual([
      new Set([true]),
      [],
    ]);
  });
});

describe("the administrator", () => {
  test("completes and finishes only the current rotation, and cannot cancel or restart it", async () => {
    const { coordinator } = await start("secrets");
    for (const act of [() => coordinator.start(), () => coordinator.cancel("1"), () => coordinator.finish("2")])
      await expect(act()).rejects.toThrow(concurrent);
    for (const step of ["a", "b"]) await coordinator.completeStep("1", step);
    expect(await coordinator.progress()).toMatchObject({
      completedSteps: ["a", "b"],
      isExposed: false,
      step: undefined,
    });
    await coordinator.finish("1");
    expect(await coordinator.progress()).toBeUndefined();
    await expect(coordinator.finish("1")).rejects.toThrow(concurrent);
  });

  test("cannot approve while one node is silent and another is contested", async () => {
    const { coordinator, storage } = await start();
    const id = await coordinator.start();
    for (const member of [1, 2]) await putRecord(storage, nodeRecordKey(`m${member}`), serverRecord(member));
    await putRecord(storage, rotationReportKey("m2"), {
      rotationId: id,
      node: "m2",
      nodeKey: "key",
      isContested: true,
    });
    const fingerprints = [{ node: "m2", fingerprint: sha256Hex("key").slice(0, 32) }];
    expect(await coordinator.progress()).toMatchObject({
      fingerprints,
      waitingFor: ["m1"],
      contested: ["m2"],
      stalePods: [],
      completedSteps: [],
    });
    await expect(coordinator.approve(id, fingerprints)).rejects.toThrow("have changed since they were shown");
  });
});

describe("a worker's new keys", () => {
  const keysOf = (publicKey: string) =>
    Object.fromEntries(Object.keys(workerKeysSchema.entries).map((name) => [name, publicKey])) as WorkerKeys;
  const pairs = { old: createKey(), new: createKey() };
  const oldKeys = keysOf(pairs.old.publicKey);
  const workerKeys = keysOf(pairs.new.publicKey);
  const stored = { rotationId: "1", node: "w", workerKeys };
  const signedBy = (signer: "old" | "new", rotationId = "1", node = "w") => ({
    rotationId,
    workerKeys,
    proof: proofOfPossession.create(pairs[signer].key, reportSigningPayload(node, { rotationId, workerKeys })),
  });

  test("must all be public keys of at most 500 characters", () => {
    const isValid = (kubelet: string) =>
      v.is(workerRotationReportSchema, { ...signedBy("old"), workerKeys: { ...workerKeys, kubelet } });
    expect([workerKeys.kubelet.padEnd(500, "\n"), workerKeys.kubelet.padEnd(501, "\n"), "text"].map(isValid)).toEqual([
      true,
      false,
      false,
    ]);
    const report = { ...signedBy("old"), unrefreshedPods: ["a/b"] };
    expect(v.parse(workerRotationReportSchema, { ...report, nodeKey: "" })).toEqual(report);
  });

  test.each([
    ["stored before the approval", "nodeKeys", signedBy("old"), true, stored],
    ["ignored after the approval", "authorities", signedBy("old"), true, undefined],
    ["ignored without a rotation", undefined, signedBy("old"), true, undefined],
    ["ignored for another rotation", "nodeKeys", signedBy("old", "0"), true, undefined],
    ["rejected with another node's proof", "nodeKeys", signedBy("old", "1", "other"), false, undefined],
  ] as const)("are %s", async (_, phase, report, isAccepted, expected) => {
    const { storage } = await start(phase);
    expect(await acceptWorkerReport(storage, workerRecord("w", { keys: oldKeys }), { report, nowMs: startMs })).toBe(
      isAccepted,
    );
    expect(await readRecord(storage, rotationReportKey("w"))).toEqual(expected);
  });

  test.each([
    ["new", 29_999, true],
    ["new", 30_000, false],
    ["old", 30_000, true],
  ] as const)("reported with the %s key after %d ms leave the old ones valid: %p", async (signer, ms, isExposed) => {
    const { storage } = await start("authorities");
    const before = workerRecord("w", { keys: oldKeys });
    await putRecord(storage, nodeRecordKey("w"), before);
    await putRecord(storage, rotationReportKey("w"), stored);
    const record = await withApprovedKeys(storage, before);
    expect(await withApprovedKeys(storage, before)).toBeUndefined();
    await acceptWorkerReport(storage, record!, { report: signedBy(signer), nowMs: startMs + ms });
    expect(await isWorkerKeyExposed(storage, (await readNodeRecord(storage, "w"))!)).toBe(isExposed);
  });

  test.each([
    ["missing", { rotationId: "0" }],
    ["contested", { isContested: true }],
  ])("are not certified if they are %s", async (_, fields) => {
    const { storage } = await start("authorities");
    const record = workerRecord("w", { keys: workerKeys });
    await putRecord(storage, nodeRecordKey("w"), record);
    await putRecord(storage, rotationReportKey("w"), { ...stored, ...fields });
    expect([await withApprovedKeys(storage, record), await isWorkerKeyExposed(storage, record)]).toEqual([
      undefined,
      true,
    ]);
  });
});

describe("a server", () => {
  async function startServer(phase?: CredentialRotation["phase"]) {
    const { world, storage } = await start(phase);
    const files = new Map([["node.key", createKey().key]]);
    const directory = {
      has: (name: string) => files.has(name),
      read: (name: string) => files.get(name),
      write: mock((name: string, text: string) => files.set(name, text)),
    };
    const pods = Array<string>(201).fill("a/b");
    const kubelet = new KubeletCredentialRenewer({
      closeQuarantinedStreams: mock(),
      refreshTokens: async () => pods,
      replaceNetworkKeys: async () => true,
    });
    await putRecord(storage, caRecordKey("service-account"), {
      name: "service-account",
      newest: "new",
      rotationProofs: [],
    });
    const follow = () =>
      rotateServerCredentials({
        log: world.log,
        nodeName: "m1",
        directory: directory as never,
        storage,
        kubelet,
        tokenUsers: () => ({ old: pods, new: pods }),
      });
    return { world, storage, directory, pods, follow };
  }

  test("is busy until its pods have new tokens", async () => {
    const { pods, follow } = await startServer();
    expect(await follow()).toBe("busy");
    pods.length = 0;
    expect(await follow()).toBe("idle");
  });

  test("generates one key, logs its fingerprint, and then writes nothing", async () => {
    const { world, storage, directory, pods, follow } = await startServer("nodeKeys");
    await putRecord(storage, nodeRecordKey("m1"), serverRecord(1));
    await follow();
    const { revision } = storage;
    pods.length = 0;
    expect([await follow(), storage.revision, ...directory.write.mock.calls.map(([name]) => name)]).toEqual([
      "busy",
      revision,
      "quarantine.crt",
      "node.key",
    ]);
    const nodeKey = publicKeyOf(directory.read("node.key")!);
    expect(await readNodeRecord(storage, "m1")).toMatchObject({ nodeKey });
    expect(world.logs).toEqual([
      { level: "warn", message: "generated new node keys", fields: { fingerprint: sha256Hex(nodeKey).slice(0, 32) } },
    ]);
  });

  test("reports only as a member, at most 200 pods, and generates no key after the approval", async () => {
    const { world, storage, pods, follow } = await startServer("tokens");
    await follow();
    expect(await readRecord(storage, rotationReportKey("m1"))).toBeUndefined();
    await putRecord(storage, nodeRecordKey("m1"), serverRecord(1));
    await follow();
    expect(await readRecord(storage, rotationReportKey("m1"))).toMatchObject({
      tokenUsers: { old: pods.slice(1), new: pods.slice(1) },
    });
    expect(world.logs).toEqual([]);
  });
});

test("trust follows valid proofs in any order, and only from a trusted CA", async () => {
  const newCa = () => createCa({ commonName: "ca", nowMs: startMs, validDays: 1 });
  const [first, second, third, thief] = await Promise.all([newCa(), newCa(), newCa(), newCa()]);
  const proofs = [
    signRotation(thief, thief.certificate),
    signRotation({ ...first, key: thief.key }, thief.certificate),
    signRotation(second, third.certificate),
    signRotation(first, second.certificate),
  ];
  expect(withSuccessorCas(first.certificate, proofs)).toBe(first.certificate + second.certificate + third.certificate);
});
