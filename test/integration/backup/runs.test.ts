/** Single backup attempts and copy checks, against scripted kubelets and a fake clock. */
import { describe, expect, spyOn, test } from "bun:test";
import { type Client, resourceReferences } from "#api/client/index.ts";
import { clusterImages, serverLabel } from "#api/index.ts";
import {
  backupRules,
  backups,
  newBackupRule,
  type PathQuery,
  savedPathAnnotation,
  snapshotContents,
  type VolumeBackupJob,
} from "#features/backup/api/index.ts";
import { backupJobRoutes } from "#features/backup/api/kubelet-routes.ts";
import { BackupRun } from "#features/backup/controllers/backup/backup-run.ts";
import { BackupCopyCheck } from "#features/backup/controllers/copy-check/copy-check.ts";
import type { BackupEngine } from "#features/backup/controllers/index.ts";
import { BackupRepositories, NodeUnreachableError, runKubeletJob } from "#features/backup/controllers/repositories.ts";
import { restoreImages } from "#features/backup/controllers/restore/restore-images.ts";
import { patchBackupStatus } from "#features/backup/controllers/status.ts";
import { UnreachableNodes } from "#features/backup/controllers/unreachable-nodes.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { streamFromChunks } from "#lib/base/index.ts";
import { backupOf, liveNode, podSpecMounting } from "../../support/backup-objects.ts";
import { until } from "../../support/eventually.ts";
import { SharedApiServer, startMs } from "../controllers/stepper.ts";
import { nodeOf, podOf, volumeOf } from "../controllers/storage-objects.ts";
import { testBackupTarget } from "./harness.ts";
import { addBackup, bucket, createEngine, savedVolume } from "./stored-backups.ts";

const api = new SharedApiServer();
const { nodes, persistentVolumes, pods, secrets } = resourceReferences;
const summary = { snapshotId: "0123abcd", sizeBytes: 100, addedBytes: 10 };
const saved = ({ volumes, repositories }: VolumeBackupJob, more: object = {}) => ({
  result: { snapshots: volumes.map(() => repositories.map(() => summary)), hookErrors: [], ...more },
});
const include = (source: string, project?: string) =>
  api.add(backupRules, newBackupRule({ source, action: "Include", project }));
const addPod = (name: string, mounts: string[], phase = "Running") =>
  api.add(pods, podOf(name, [], { spec: podSpecMounting(...mounts), status: { phase } }));
const addVolumes = (...names: string[]) => Promise.all(names.map((name) => api.add(persistentVolumes, volumeOf(name))));

async function start(overrides: Partial<BackupEngine> = {}) {
  const world = createFakeWorld({ startMs });
  const { engine, restic, store } = await createEngine(api);
  await api.add(nodes, nodeOf("m1"));
  /** The response to each route. A path such as `/File/a` has the type that it begins with. */
  const kubelet: Record<string, (body: never) => unknown> = {
    grant: () => "ok",
    save: saved,
    inspect: ({ paths }: PathQuery) => ({
      result: paths.map((path) => ({ type: path.split("/")[1], reason: "it hangs" })),
    }),
  };
  const requests: Record<string, Record<string, unknown>[]> = { grant: [], save: [], inspect: [], listing: [] };
  const raw: Client["raw"] = async (path, init) => {
    const route = path.split("/").at(-1)!;
    const body = JSON.parse(init?.body as string);
    requests[route]!.push(body);
    const response = await kubelet[route]!(body as never);
    return response instanceof Response ? response : new Response(`${JSON.stringify(response)}\n`);
  };
  // The export of objects has its own test.
  const administrator = { ...api.client, list: async () => ({ items: [], metadata: {} }) } as Client;
  const context = {
    world,
    client: { ...api.client, raw },
    engine: { ...engine, administrator, ...overrides },
    signal: new AbortController().signal,
  };

  async function run(target: object = {}) {
    const earlier = (await api.client.list(backups, {})).items;
    const backup = await api.add(backups, {
      metadata: { name: "new" },
      spec: { target: { ...testBackupTarget(bucket), ...target } },
    });
    const status = await new BackupRun(context, backup, earlier).run(7);
    expect(world.pendingTimers).toBe(0);
    return status;
  }
  const clusterTags = () =>
    restic.repositories
      .get(`${bucket} _cluster`)!
      .snapshots.map(({ tags = [] }) => tags.join(" ").replace(/uid=\S+/, "uid=UID"));
  return { world, context, restic, store, kubelet, requests, run, clusterTags };
}

describe("a backup", () => {
  test("says why a node was denied a repository that the leader could prepare", async () => {
    const { run, requests } = await start();
    await addVolumes("db");
    using _grant = spyOn(BackupRepositories.prototype, "forNode").mockRejectedValue(new Error("the grant was refused"));
    expect(await run()).toMatchObject({
      phase: "PartiallyFailed",
      errors: expect.arrayContaining(["the grant was refused"]),
    });
    expect(requests.save).toEqual([]);
  });

  test("records what it saved, skipped and could not save", async () => {
    const { run, requests, store, clusterTags } = await start();
    for (const name of ["_cluster", "m1"]) store(`${bucket} ${name}`);
    await addVolumes("db");
    await api.add(
      persistentVolumes,
      volumeOf("a-retained", {
        spec: { claimRef: { namespace: "z", name: "gone", uid: "1" } },
        status: { phase: "Released" },
      }),
    );
    for (const [name, path] of Object.entries({
      path: "/Directory/pv",
      socket: "/Special/pv",
      undecided: "/Special/other",
    }))
      await api.add(persistentVolumes, volumeOf(name, { spec: { csi: undefined, hostPath: { path } } }));
    const running = await addPod("app", [
      "db",
      "/Directory/a",
      "/File/a",
      "nfs/a",
      "nfs/b",
      "/Special/new",
      "/Directory/new",
      "/Missing/used",
    ]);
    await addPod("pending", ["db"], "Pending");
    for (const source of [
      "m1:/Directory/a",
      "m1:/Special/a",
      "m1:/Missing/a",
      "nfs://nas/a",
      "default/path",
      "default/socket",
    ])
      await include(source);
    for (const source of ["m1:/File/a", "m1:/Missing/removed", "m1:/Missing/used", "m1:/Unusable/a"])
      await include(source, "shop");
    await api.add(backupRules, newBackupRule({ source: "m1:/Special/excluded", action: "Exclude" }));

    const { volumes = [], skipped = [], ...status } = await run();
    expect({
      ...status,
      volumes: volumes.map((each) => JSON.stringify(each)),
      skipped: skipped.map(({ source, reason }) => `${source} ${reason}`),
      tags: clusterTags(),
    }).toMatchSnapshot();
    expect(requests["save"]![1]).toMatchObject({
      podUids: [running.metadata.uid],
      hookBudgetMs: 600_000,
      volumes: [
        { tags: ["backup=new", expect.stringMatching(/^uid=/), "cluster=cluster", "claim=default/db", "volume=db"] },
        { hostPath: { path: "/Directory/a", isFile: false } },
      ],
    });
    const marked = (await api.client.list(backupRules, {})).items.flatMap(
      ({ metadata }) => metadata.annotations?.[savedPathAnnotation] ?? [],
    );
    expect(marked).toEqual(["m1:/Directory/pv", "m1:/Directory/a", "m1:/File/a"]);
  });

  test("lets a server's path move, protects its own target, and does not mark an empty path as saved", async () => {
    const { run, kubelet, requests } = await start();
    await api.patch(nodes, "m1", { metadata: { labels: { [serverLabel]: "true" } } });
    const rule = await include("m1:/Directory");
    kubelet["save"] = (job) => saved(job, { snapshots: [[{ ...summary, sizeBytes: 0 }]] });
    expect(await run({ location: "node:m1:/disk" })).toMatchObject({
      phase: "Completed",
      volumes: [{ hostPath: { movable: true } }],
    });
    expect(requests["inspect"]).toEqual([{ paths: ["/Directory"], targetDirectory: "/disk" }]);
    expect((await api.get(backupRules, rule.metadata.name)).metadata.annotations).toBeUndefined();
  });

  test("creates no repository for a node that cannot inspect its paths", async () => {
    const { run, kubelet, requests, restic } = await start();
    await include("m1:/Directory");
    kubelet["inspect"] = () => ({ error: "busy", reason: "Other" });
    expect((await run({ location: "node:leader:/disk" })).errors).toEqual([
      expect.stringContaining("m1:/Directory was not saved: on m1, busy."),
    ]);
    expect(requests["inspect"]).toEqual([{ paths: ["/Directory"] }]);
    expect([...restic.repositories.keys()]).toEqual(["node:leader:/disk _cluster"]);
  });

  test("counts each part once, and lets a node only append to its copies", async () => {
    const { run, kubelet, requests } = await start();
    for (const name of ["m2", "m3"]) await api.add(nodes, nodeOf(name));
    await addVolumes("a", "b", "c");
    const full = { error: "full", reason: "Full" };
    const results = [
      [summary, summary],
      [full, summary],
      [full, full],
    ];
    kubelet["save"] = (job) => saved(job, { snapshots: [results.shift()] });
    expect(await run({ location: "nodes" })).toMatchObject({
      sizeBytes: 200 + "the store".length,
      errors: ["default/b was not saved: on m1, full", "default/c was not saved: on m1, full"],
      volumes: [{ copies: [{ location: "node:m2" }, { location: "node:m3" }] }, { copies: [{ location: "node:m3" }] }],
    });
    const sent = requests["grant"]!.filter(({ token }) => JSON.stringify(requests["save"]).includes(String(token)));
    expect(sent).toMatchObject([
      { name: "m1", access: "append" },
      { name: "m1", access: "append" },
    ]);
  });

  /** The first jobs report `progress`, and take `delaysMs`. Each namespace has one volume. */
  async function runSlowJobs(namespaces: readonly string[], progress: string, delaysMs: number[]) {
    const { world, context, run } = await start();
    for (const namespace of namespaces)
      await api.add(
        persistentVolumes,
        volumeOf(namespace, { spec: { claimRef: { namespace, name: "db", uid: "1" } } }),
      );
    const { raw } = context.client;
    context.client.raw = async (path, init) => {
      init?.signal?.throwIfAborted();
      if (!path.endsWith("/save")) return raw(path, init);
      async function* lines() {
        for (let leftMs = delaysMs.shift() ?? 0; leftMs > 0; leftMs -= 10_000) {
          yield Buffer.from(`${JSON.stringify({ progress })}\n`);
          await world.advance(Math.min(leftMs, 10_000));
          init?.signal?.throwIfAborted();
        }
        yield await (await raw(path, init)).bytes();
      }
      return new Response(streamFromChunks(lines()));
    };
    return run({ timeoutSeconds: 40 });
  }

  test("gives a namespace its whole timeout after others have timed out", async () => {
    expect(await runSlowJobs(["a", "b", "shop"], "0% written", [40_000, 40_000, 39_000])).toMatchObject({
      volumes: [{ claim: "shop/db" }],
      errors: [expect.stringMatching(/^a\/db .* 40 s/), expect.stringMatching(/^b\/db .* 40 s/)],
    });
  });

  test("gives up on a node that does not start a job within the timeout", async () => {
    expect(await runSlowJobs(["a", "shop"], "", [40_000])).toMatchObject({
      volumes: [],
      errors: [
        expect.stringMatching(/^a\/db .* 40 s/),
        expect.stringMatching(/^shop\/db .* has started no job for 40 s/),
      ],
    });
  });

  test("has a valid status whatever the sizes of the volumes", async () => {
    const { run, kubelet } = await start();
    for (let index = 0; index < 40; index++)
      await api.add(persistentVolumes, volumeOf(`v${index}`, { spec: { capacity: { storage: "9Pi" } } }));
    kubelet["save"] = (job: VolumeBackupJob) => saved(job, { snapshots: [[{ ...summary, sizeBytes: 2 ** 48 - 1 }]] });
    const status = await run();
    await patchBackupStatus(api.client, await api.get(backups, "new"), status);
    expect([status.phase, status.volumes?.length]).toEqual(["Completed", 40]);
  });

  test("charges hooks and failed jobs to the budget of their namespace", async () => {
    const { world, run, kubelet, requests } = await start();
    await addVolumes("a", "b", "c", "d", "unused");
    for (const name of ["a", "b", "c", "d"]) await addPod(name, [name]);
    kubelet["save"] = async (job: VolumeBackupJob) => {
      await world.advance(1_000);
      return job.volumes[0]?.directory === "b" ? { error: "failed", reason: "Other" } : saved(job, { hookMs: 6_000 });
    };
    await run({ hookBudgetSeconds: 10 });
    expect(requests["save"]!.map(({ hookBudgetMs }) => hookBudgetMs)).toEqual([10_000, 4_000, 3_000, 0, 10_000]);
  });

  test.each([
    [["a"], []],
    [["a", "b"], ["default/a and default/b was not saved: on m1, gone"]],
    [["a", "/Directory"], ["default/a and m1:/Directory was not saved: on m1, gone"]],
  ])("of %j, whose first volume is deleted meanwhile, reports %j", async (mounts, errors) => {
    const { run, kubelet } = await start();
    for (const mount of mounts) await (mount.startsWith("/") ? include(`m1:${mount}`) : addVolumes(mount));
    await addPod("app", [...mounts]);
    kubelet["save"] = () => api.remove(persistentVolumes, "a").then(() => ({ error: "gone", reason: "Other" }));
    expect((await run()).errors).toEqual(errors);
  });

  test.each([
    [["a"], []],
    [["a", "b"], ["There are 20 more errors."]],
  ])("of %j keeps 20 errors of 1000 characters", async (names, rest) => {
    const { run, kubelet } = await start();
    await addVolumes(...names);
    let count = 0;
    kubelet["save"] = (job) =>
      saved(job, { hookErrors: Array.from({ length: 21 }, () => String(count++).padEnd(1_001)) });
    const { errors = [] } = await run();
    expect([errors[19]?.length, ...errors.slice(20)]).toEqual([1_000, ...rest]);
  });

  test("lists at most 500 skipped sources", async () => {
    const { run } = await start();
    await addPod(
      "app",
      Array.from({ length: 501 }, (_, index) => `nfs/${index}`),
    );
    expect((await run()).skipped).toHaveLength(500);
  });

  test("shows a slow node's progress, saves the store early, and gives up at the timeout", async () => {
    const staged: unknown[] = [];
    const { world, context, run, requests, store, clusterTags } = await start({
      async stageState({ status }, passwords) {
        staged.push([status?.errors, [...passwords.keys()]]);
        return { path: "state", [Symbol.dispose]() {} };
      },
    });
    store(`${bucket} _cluster`, { id: "old", tags: ["sequence=4"] });
    await addBackup(api, "old", { status: { volumes: [savedVolume("wiki", { node: "former" })] } });
    await addVolumes("db");
    context.client.raw = async (_, init) => {
      requests["save"]!.push({});
      const start = (stream: ReadableStreamDefaultController) => {
        stream.enqueue(Buffer.from(`{"progress":"${"x".repeat(1_001)}"}\n`));
        init?.signal?.addEventListener("abort", () => stream.error(new Error("aborted")));
      };
      return new Response(new ReadableStream({ start }));
    };

    const running = run({ timeoutSeconds: 40 });
    await until(() => requests["save"]!.length > 0 && clusterTags().length === 2);
    await world.advance(29_999);
    await until(async () => (await api.get(backups, "new")).status?.message === `default/db: ${"x".repeat(1_000)}`);
    expect((await api.get(backups, "new")).status).toMatchObject({
      phase: "Running",
      repositories: [{ keyDigest: "key" }, { keyDigest: expect.any(String) }],
    });
    expect(staged).toEqual([]);
    await world.advance(10_001);
    expect((await running).phase).toBe("PartiallyFailed");
    expect({ staged, tags: clusterTags() }).toMatchSnapshot();
  });

  test.each<[string, Partial<BackupEngine>, string]>([
    [
      "during a credential rotation",
      { isPasswordExposed: async () => true },
      '"agent rotate-credentials" is replacing the backup password',
    ],
    [
      "without another node",
      { nodeName: "m1" },
      'no other node is ready to store the backup; specify a target with "--to"',
    ],
    [
      "without the store",
      { stageState: async () => ({ path: "gone", [Symbol.dispose]() {} }) },
      "the directory does not exist",
    ],
  ])("fails %s", async (_, engine, error) => {
    expect(await (await start(engine)).run({ location: "nodes" })).toMatchObject({ phase: "Failed", errors: [error] });
  });

  test.each<[string, string | undefined, object, boolean]>([
    ["the pinned key", "key", { snapshots: [] }, true],
    ["another key", "other", {}, false],
    ["another password", "key", { passwords: new Set() }, false],
    ["no pin, but a known snapshot", undefined, {}, true],
    ["no pin, and only unknown snapshots", undefined, { snapshots: [{ id: "1db" }] }, false],
  ])("judges a repository with %s", async (_, keyDigest, change, isGenuine) => {
    const { run, store } = await start();
    Object.assign(store(`${bucket} m1`, { id: "other" }, { id: "db1" }), change);
    await addBackup(api, "old", {
      status: {
        volumes: [savedVolume("gone"), savedVolume("db")],
        repositories: [{ location: bucket, name: "m1", keyDigest }],
      },
    });
    await addVolumes("db");
    const { errors, keyMismatchError } = await run();
    const mismatch = expect.stringContaining(
      `the repository m1 in ${bucket} has a different key than in earlier backups, so someone has replaced it`,
    );
    expect({ errors, keyMismatchError }).toEqual(
      isGenuine
        ? { errors: [], keyMismatchError: undefined }
        : { keyMismatchError: mismatch, errors: [mismatch, "default/db was not saved: the node m1 has no repository"] },
    );
  });

  test("reports a stranger's repository as a wrong password", async () => {
    const { run, store } = await start();
    store(`${bucket} _cluster`).passwords.clear();
    const status = await run();
    expect(status).toMatchObject({
      phase: "Failed",
      errors: [expect.stringContaining("has a different password; pass")],
    });
    expect(status).not.toHaveProperty("keyMismatchError");
  });

  test("lets the user's password open only the cluster's repository, and records what a recreated one has lost", async () => {
    const { run, restic } = await start();
    await addVolumes("db");
    const elsewhere = await addBackup(api, "older", {
      status: { sequence: 2, volumes: [savedVolume("wiki", { node: "m2" })] },
    });
    await addBackup(api, "old", {
      status: { sequence: 3, volumes: [savedVolume("wiki", { node: "m2" }), savedVolume("db")] },
    });
    await run();
    expect(Array.from(restic.repositories.values(), ({ passwords }) => [...passwords])).toEqual([
      ["derived", btoa("sesame")],
      ["derived"],
    ]);
    expect((await api.get(backups, "old")).status).toMatchObject({
      lostCopies: [{ snapshotId: "db" }],
      lostAtSequence: 3,
    });
    expect((await api.get(backups, "older")).status).toEqual(elsewhere.status);
  });

  test("accepts a recreated repository after the backup that pinned its key is gone", async () => {
    const { run, restic } = await start();
    await addVolumes("db");
    const repositories = [{ location: bucket, name: "m1", keyDigest: "lost" }];
    await addBackup(api, "old", { status: { volumes: [savedVolume("db")], repositories } });
    await run();
    expect([...restic.repositories.keys()]).toContain(`${bucket} m1`);
    await api.remove(backups, "new");
    expect(await run()).toMatchObject({ phase: "Completed", errors: [] });
  });

  test("saves and restores the images that it can, and names the others", async () => {
    const { run, context, clusterTags } = await start({
      images: {
        architecture: "amd64",
        async *archive(references, _, onSkipped) {
          for (const reference of ["unknown:1", "damaged:1"]) onSkipped({ reference, reason: "a blob is missing" });
          yield Buffer.from(references.join());
        },
        load: async (archive) => ({
          names: [...(await Array.fromAsync(archive)).join().split(","), "app@sha256:1"],
          skipped: [{ reference: "big:1", reason: "too large" }],
        }),
      },
    });
    const items = Object.entries({
      app: {},
      damaged: {},
      arm: { architecture: "arm64" },
      lost: { nodeName: "m2" },
    }).map(([name, spec]) => ({
      metadata: { name },
      spec: { reference: `${name}:1`, architecture: "amd64", nodeName: "m1", ...spec },
    }));
    context.client.list = ((resource: typeof clusterImages) =>
      resource === clusterImages ? { items } : api.client.list(resource)) as never;
    const status = await run();
    expect(clusterTags().join()).toContain(`part=${snapshotContents.images}`);
    expect([status.errors, await restoreImages(context, backupOf(1, status))]).toMatchSnapshot();
  });
});

describe("a kubelet", () => {
  test.each([bucket, "node:m2:/disk", "node:m1:/disk", "node:m1", "node:down", "node:new"])(
    "learns only what it needs to reach %s",
    async (location) => {
      const { context, store } = await start();
      for (const node of [nodeOf("m2"), nodeOf("down", false), { ...nodeOf("new"), status: liveNode("new").status }])
        await api.add(nodes, node);
      await api.client.patch(
        secrets,
        { namespace: "kube-system", name: "backup" },
        { stringData: { AWS_KEY: "key" } },
        { type: "merge" },
      );
      store(`${location} m1`);
      using repositories = await BackupRepositories.open(context, testBackupTarget(location));
      expect(
        await repositories.forNode({ location, name: "m1" }, "m1", "read").then(JSON.stringify, String),
      ).toMatchSnapshot();
      await expect(repositories.forNode({ location, name: "_cluster" }, "m1", "read")).rejects.toThrow(
        "never opens the cluster's repository",
      );
    },
  );

  test.each(['{"progress":""}', "{}", '{"result":1}'])("fails a job by ending with %s", async (line) => {
    const { context, kubelet } = await start();
    kubelet["inspect"] = () => new Response(`${line}\n`);
    expect(
      await runKubeletJob(context, { nodeName: "m1", route: backupJobRoutes.inspect, input: { paths: [] } }).catch(
        String,
      ),
    ).toMatchSnapshot();
  });

  test.each([
    ["ready", {}, [], 63_000],
    ["down", { status: {} }, [], 0],
    ["probably restarting", { status: {} }, ["m1"], 63_000],
  ])("that is %s is awaited for a limited time", async (_, node, awaited, ms) => {
    const world = createFakeWorld();
    const context = { world, client: { get: async () => liveNode("m1", node) }, signal: new AbortController().signal };
    const givenUp = new UnreachableNodes(awaited)
      .retry(context as never, "m1", () => Promise.reject(new NodeUnreachableError()))
      .catch(world.clock.monotonicMs);
    await world.advance(100_000);
    expect(await givenUp).toBe(ms);
  });
});

describe("a copy check", () => {
  async function startCheck(location: string) {
    const started = await start();
    const volumes = ["a", "b", "c"].map((node) =>
      savedVolume(node, { node, copies: [{ location, snapshotId: node }] }),
    );
    await addBackup(api, "b1", { status: { volumes } });
    const node = liveNode("m1");
    const copyCheck = new BackupCopyCheck(started.context, () => node);
    async function checkAfter(ms: number) {
      await started.world.advance(ms);
      started.restic.runs = 0;
      const { items } = await api.client.list(backups, {});
      const { hasChanged, suspect } = await copyCheck.run(
        items.filter(({ spec }) => !spec.discard),
        items,
        1,
      );
      return [`${started.restic.runs} runs`, hasChanged && "changed", suspect && `suspects ${suspect.metadata.name}`]
        .filter(Boolean)
        .join(", ");
    }
    return { ...started, node, checkAfter };
  }

  test("lists one remote repository every three minutes, and all of them after a change", async () => {
    const { store, checkAfter } = await startCheck(bucket);
    for (const id of ["a", "b"]) store(`${bucket} ${id}`, { id });
    expect(await Array.fromAsync([0, 179_999, 1, 180_000, 180_000], checkAfter)).toEqual([
      "1 runs",
      "0 runs",
      "1 runs",
      "3 runs, changed",
      "1 runs",
    ]);
    expect((await api.get(backups, "b1")).status?.lostCopies).toEqual([{ location: bucket, snapshotId: "c" }]);
  });

  test("rechecks a failing repository after 25 s, and does not count its copies as lost", async () => {
    const { store, checkAfter } = await startCheck(bucket);
    for (const id of ["b", "c"]) store(`${bucket} ${id}`, { id });
    // A wrong password takes two runs.
    store(`${bucket} a`).passwords.clear();
    expect(await Array.fromAsync([50_000, 24_999, 1, 180_000, 180_000], checkAfter)).toEqual([
      "2 runs",
      "0 runs",
      "4 runs, changed",
      "3 runs",
      "2 runs",
    ]);
    expect((await api.get(backups, "b1")).status).toMatchObject({
      lostCopies: [],
      uncheckedRepositories: [{ name: "a" }],
    });
  });

  test.each([
    [true, "the node m1 is not responding: ".padEnd(1_000, "x")],
    [false, "the node m1 is not ready"],
  ])("records why a host fails (ready: %p)", async (isReady, error) => {
    const { kubelet, node, checkAfter } = await startCheck("node:m1");
    kubelet["listing"] = () => Promise.reject(new Error("x".repeat(1_000)));
    if (!isReady) node.status = {};
    await Array.fromAsync([0, 25_000], checkAfter);
    expect((await api.get(backups, "b1")).status?.uncheckedRepositories?.[0]?.error).toBe(error);
  });

  test("suspects a backup when data files vanish, except through pruning or with a snapshot", async () => {
    const { kubelet, checkAfter } = await startCheck("node:m1");
    const checkWith = (count: number | undefined, snapshotIds = ["a", "b", "c"]) => {
      kubelet["listing"] = ({ name }: { name: string }) => ({ snapshotIds, dataFileCount: name === "b" ? count : 1 });
      return checkAfter(0);
    };
    await addBackup(api, "b0");
    for (const count of [8, 9, 9, undefined]) expect(await checkWith(count)).toBe("0 runs");
    expect(await checkWith(8)).toBe("0 runs, suspects b1");
    await api.patch(backups, "b0", { spec: { discard: true } });
    expect(await checkWith(7)).toBe("0 runs");
    await api.remove(backups, "b0");
    expect([await checkWith(6), await checkWith(5), await checkWith(4, [])]).toEqual([
      "0 runs",
      "0 runs, suspects b1",
      "0 runs, changed",
    ]);
  });
});
