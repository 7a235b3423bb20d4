/** Replicated volumes on nodes that respond, but whose disks are old, damaged, read-only or too full. */
import { describe, expect, setDefaultTimeout, spyOn, test } from "bun:test";
import { parseLocation, volumeRecordOf } from "#api/index.ts";
import { callKubelet } from "#api/kubelet/index.ts";
import { replicationGroupOf, setsOf } from "#features/replication/api/group.ts";
import { primaryRoutes, standbyRoutes, volumeReplications } from "#features/replication/api/index.ts";
import { Primary } from "#features/replication/node/primary.ts";
import { resources } from "#lab/library/index.ts";
import { ReplicatedCluster } from "./replicated-cluster.ts";
import { hugeContent } from "./replication-host.ts";

setDefaultTimeout(120_000);

const merge = { type: "merge" } as const;
const codesOf = async (world: ReplicatedCluster) =>
  (await world.problems()).map(({ code, object }) => `${code} ${object?.name}`);

describe("a primary that has gone back in time", () => {
  /** Leaves the primary down, with a pool that lacks the last minute. */
  async function rewind(world: ReplicatedCluster): Promise<void> {
    const { cluster, primary } = world;
    const putBack = world.savePool(primary);
    await cluster.clock.advance("1m");
    cluster.node(primary).kill();
    await putBack();
  }

  async function untilConflict(world: ReplicatedCluster) {
    const record = await world.until(async () => {
      const { items } = await world.cluster.client.list(resources.persistentVolumes, {});
      return items.map(volumeRecordOf).find(({ holder }) => holder?.kind === "conflict");
    });
    await world.until(() => !world.app("db").running);
    return record;
  }

  test.each(["newer", "current"])("starts no pod until the user chooses the %s files", async (choice) => {
    await using world = await ReplicatedCluster.start(["db"]);
    const { cluster, primary, standby } = world;
    await rewind(world);
    cluster.node(primary).start();
    const { current, former } = await untilConflict(world);
    await cluster.clock.advance("1m");
    const podUids = async () =>
      (await world.run(() => cluster.client.list(resources.pods, {}))).items.map(({ metadata }) => metadata.uid);
    const waiting = await podUids();
    await cluster.clock.advance("2m");
    expect(await podUids()).toEqual(waiting);
    expect(world.app("db").starts).toHaveLength(1);
    const newer = former[0]!.location;
    expect(await world.problems()).toMatchObject([
      { code: "VolumeConflict", severity: "critical", remedy: expect.stringContaining(`--directory ${newer}`) },
    ]);

    await world.choose("db", choice === "newer" ? newer : current);
    await world.untilProtected("db");
    const { node, lost } = world.app("db").starts[1]!;
    expect([node, lost <= 10]).toEqual(choice === "newer" ? [standby, true] : [primary, false]);
    await cluster.clock.advance("3m");
    expect(await codesOf(world)).toEqual(choice === "newer" ? [] : [`VolumeHasNewerFiles ${standby}`]);
    expect(world.app("db").starts).toHaveLength(2);
  });

  test.each([
    ["soon", "1m"],
    ["after it was replaced", "5m"],
  ] as const)("is stopped when its standby returns %s", async (_, absence) => {
    await using world = await ReplicatedCluster.start(["db"]);
    const { cluster, primary, standby } = world;
    await rewind(world);
    const { count } = world.app("db");
    cluster.node(standby).kill();
    cluster.node(primary).start();
    await cluster.clock.advance(absence);
    expect(world.app("db").running).toBeDefined();
    cluster.node(standby).start();

    const { former } = await untilConflict(world);
    await world.choose("db", former[0]!.location);
    await world.until(() => world.app("db").running);
    expect(count - world.app("db").count).toBeLessThanOrEqual(10);
    expect(world.app("db").running!.nodeName).toBe(standby);
  });

  test.each(["1m", "5m"] as const)(
    "is found out if its volume has left while the standby was down for %s",
    async (absence) => {
      await using world = await ReplicatedCluster.start(["db"]);
      const { cluster, primary, standby } = world;
      await rewind(world);
      cluster.node(standby).kill();
      cluster.node(primary).start();
      await cluster.clock.advance(absence);
      await world.moveElsewhere("db");
      await cluster.clock.advance("3m");
      cluster.node(standby).start();
      expect((await untilConflict(world)).former.map(({ location }) => location.split("/")[0])).toEqual([standby]);
    },
  );

  test("is found out if its lineage could not be read when its standby was to be replaced", async () => {
    await using world = await ReplicatedCluster.start(["db"]);
    const { cluster, primary, standby } = world;
    await rewind(world);
    cluster.node(standby).kill();
    {
      using _ = spyOn(Primary.prototype, "state").mockRejectedValue(new Error("the disk is busy"));
      cluster.node(primary).start();
      await cluster.clock.advance("5m");
    }
    await world.untilProtected("db");
    cluster.node(standby).start();
    expect((await untilConflict(world)).former.map(({ location }) => location.split("/")[0])).toEqual([standby]);
  });

  test("is found out if its volume has left and it is down itself when its standby returns", async () => {
    await using world = await ReplicatedCluster.start(["db"]);
    const { cluster, primary, standby } = world;
    await rewind(world);
    cluster.node(standby).kill();
    cluster.node(primary).start();
    await cluster.clock.advance("1m");
    {
      using _ = spyOn(Primary.prototype, "state").mockRejectedValue(new Error("the disk is busy"));
      await world.moveElsewhere("db");
      cluster.node(primary).kill();
    }
    cluster.node(standby).start();
    await cluster.clock.advance("5m");
    cluster.node(primary).start();
    expect((await untilConflict(world)).former.map(({ location }) => location.split("/")[0])).toEqual([standby]);
  });

  test.each([true, false])("is judged rightly after a failover to a new standby (rewound: %p)", async (isRewound) => {
    await using world = await ReplicatedCluster.start(["db"]);
    const { cluster, primary, standby } = world;
    if (isRewound) await rewind(world);
    cluster.node(standby).kill();
    if (isRewound) cluster.node(primary).start();
    await cluster.clock.advance("5m");
    cluster.node(primary).kill();
    await world.until(() => world.app("db").running);
    cluster.node(standby).start();
    await cluster.clock.advance("5m");
    const { holder, former } = volumeRecordOf(await world.volumeOf("db"));
    expect<unknown>([holder?.kind, former.map(({ location }) => location.split("/")[0])]).toEqual(
      isRewound ? ["conflict", [primary, standby]] : [undefined, [primary]],
    );
  });

  test("is not suspected if a volume has left while its standby was down", async () => {
    await using world = await ReplicatedCluster.start(["db"]);
    const { cluster, standby } = world;
    cluster.node(standby).kill();
    await world.moveElsewhere("db");
    await cluster.clock.advance("3m");
    cluster.node(standby).start();
    await cluster.clock.advance("5m");
    expect(await codesOf(world)).toEqual([]);
    expect((await world.run(() => cluster.client.list(volumeReplications, {}))).items).toHaveLength(1);
  });

  test("is not suspected after reboots, or when a replaced standby returns", async () => {
    await using world = await ReplicatedCluster.start(["db"]);
    const { cluster, primary, standby } = world;
    cluster.node(standby).kill();
    for (let round = 0; round < 3; round++) {
      cluster.node(primary).kill();
      cluster.node(primary).start();
      await cluster.clock.advance("2m");
    }
    expect((await world.statusOf("db"))!.standby).not.toBe(standby);
    cluster.node(standby).start();
    await cluster.clock.advance("3m");
    expect(await codesOf(world)).toEqual([]);
    expect([...world.disk(standby).files.keys()].filter((path) => path.endsWith("/count"))).toEqual([]);
    expect(world.app("db").starts.map(({ lost }) => lost)).toEqual([0, 0, 0, 0]);
  });
});

describe("a damaged standby copy", () => {
  async function damage(world: ReplicatedCluster): Promise<void> {
    const disk = world.disk(world.standby);
    for (const path of disk.files.keys()) if (path.endsWith("/old")) disk.damageFile(path);
    await world.run(() => world.kubelets.get(world.standby)!.pool.scrub());
  }

  test("is sent again", async () => {
    await using world = await ReplicatedCluster.start(["db"]);
    await damage(world);
    await world.cluster.clock.advance("30s");
    expect(await codesOf(world)).toEqual([]);
    world.cluster.node(world.primary).kill();
    await world.until(() => world.app("db").running);
    expect(world.app("db").running!.readFile("/data/old")).toBe("written once");
  });

  test("does not take over by itself", async () => {
    await using world = await ReplicatedCluster.start(["db"]);
    world.cluster.node(world.primary).kill();
    await damage(world);
    await world.cluster.clock.advance("2m");
    expect(await world.statusOf("db")).toMatchObject({ phase: "Waiting", message: expect.stringContaining("damaged") });
    expect(world.app("db").starts).toHaveLength(1);
  });

  test("that has taken over unnoticed is not answered with the advice to delete the intact files", async () => {
    await using world = await ReplicatedCluster.start(["db"]);
    const { cluster, primary, standby } = world;
    const intact = volumeRecordOf(await world.volumeOf("db")).current;
    cluster.node(primary).kill();
    const disk = world.disk(standby);
    for (const path of disk.files.keys()) if (path.endsWith("/old")) disk.damageFile(path);
    await world.until(() => world.app("db").running);
    cluster.node(primary).start();
    await cluster.clock.advance("2m");

    const remedies = (await world.problems()).map(({ remedy }) => remedy).join("\n");
    expect(remedies).toContain(`agent volume restore db --directory ${intact}`);
    expect(remedies).not.toContain("agent volume delete");
  });
});

describe("a pool that cannot be written", () => {
  test.each([
    ["is read-only", { isReadOnly: true }, ["failover"]],
    ["is full", { roomBytes: 0 }, []],
  ])("hands its volumes over if it %s, and is no standby", async (_, fault, causes) => {
    await using world = await ReplicatedCluster.start(["db"]);
    const { primary, standby } = world;
    Object.assign(world.disk(primary).pool, fault);
    await world.until(() => world.app("db").running?.nodeName === standby, 75_000);
    expect<unknown>((await world.rewindsOf("db")).map(({ cause }) => cause)).toEqual(causes);
    expect(world.app("db").starts[1]!.lost > 0).toBe(causes.length > 0);

    await world.untilProtected("db");
    expect((await world.statusOf("db"))!.standby).not.toBe(primary);
  });

  test("keeps its volumes after a passing fault", async () => {
    await using world = await ReplicatedCluster.start(["db"]);
    world.disk(world.primary).pool.roomBytes = 0;
    await world.cluster.clock.advance("10s");
    world.disk(world.primary).pool.roomBytes = Infinity;
    await world.cluster.clock.advance("2m");
    expect(world.app("db").starts).toHaveLength(1);
  });

  test.each([
    ["has passed", Infinity],
    ["lasts", 200 * 2 ** 20],
  ])("keeps its volumes from a standby that returns with an old copy, if the fault %s", async (_, roomBytes) => {
    let transferMs = 100;
    await using world = await ReplicatedCluster.start(["db"], { transferMs: () => transferMs });
    const { cluster, primary, standby } = world;
    for (const { name } of cluster.nodes.filter((each) => ![primary, standby].includes(each.name)))
      await world.run(() => cluster.client.patch(resources.nodes, { name }, { spec: { unschedulable: true } }, merge));
    world.disk(primary).pool.roomBytes = 200 * 2 ** 20;
    await cluster.clock.advance("13s");
    cluster.node(standby).kill();
    await cluster.clock.advance("2s");
    world.disk(primary).pool.roomBytes = roomBytes;
    await cluster.clock.advance("10m");
    transferMs = 180_000;
    cluster.node(standby).start();
    await cluster.clock.advance("4m");
    expect(world.app("db").starts.filter(({ lost }) => lost > 0)).toEqual([]);
  });

  test.each([
    ["is full", { roomBytes: 200 * 2 ** 20 }, false],
    ["is read-only", { isReadOnly: true }, true],
  ])("and %s gets a new standby for one that is lost", async (_, fault, isRemoved) => {
    await using world = await ReplicatedCluster.start(["db"]);
    const { cluster, primary, standby } = world;
    cluster.node(standby).kill();
    Object.assign(world.disk(primary).pool, fault);
    await cluster.clock.advance("30s");
    if (isRemoved) await world.run(() => cluster.client.delete(resources.nodes, { name: standby }));
    await cluster.clock.advance("3m");
    expect((await world.statusOf("db"))!.standby).not.toBe(standby);
  });

  test("is replaced as a standby within a minute, even if the volume is idle", async () => {
    await using world = await ReplicatedCluster.start(["db"]);
    const { client, clock } = world.cluster;
    const db = { namespace: "default", name: "db" };
    await world.run(() => client.patch(resources.statefulSets, db, { spec: { replicas: 0 } }, merge));
    await clock.advance("1m");
    world.disk(world.standby).pool.isReadOnly = true;
    await clock.advance("1m");
    const status = (await world.statusOf("db"))!;
    expect([status.phase, status.standby === world.standby]).toEqual(["Current", false]);
  });
});

describe("one volume's trouble", () => {
  async function expectOnlyDbFailsOver(world: ReplicatedCluster): Promise<void> {
    world.cluster.node(world.primary).kill();
    await world.until(() => world.app("db").running, 20_000);
    expect(world.app("db").starts[1]!.lost).toBeLessThanOrEqual(11);
    await world.cluster.clock.advance("1m");
    expect(world.app("logs").starts).toHaveLength(1);
  }

  test("with its size is its own", async () => {
    await using world = await ReplicatedCluster.start(["db", "logs"]);
    world.app("logs").running!.writeFile("/data/log", hugeContent);
    await world.cluster.clock.advance("3m");
    expect(await world.problems()).toMatchObject([
      { code: "StandbyBehind", object: { name: "logs" }, detail: expect.stringMatching(/logs: .*increase the size/) },
    ]);
    await expectOnlyDbFailsOver(world);
    expect(await codesOf(world)).toContain("VolumeNodeLostWithStandby logs");
  });

  test("fails only that volume over, on request", async () => {
    await using world = await ReplicatedCluster.start(["db", "logs"]);
    const { client, clock } = world.cluster;
    const spec = { promote: true, promoteVolumes: [(await world.volumeOf("db")).metadata.name] };
    await world.run(() => client.patch(volumeReplications, { name: `default.${world.primary}` }, { spec }, merge));
    await clock.advance("1m");
    const nodes = Array.from(world.apps.values(), ({ running }) => running?.nodeName);
    expect(nodes).toEqual([world.standby, world.primary]);
  });

  test("with a slow transfer is its own", async () => {
    let slow = "";
    await using world = await ReplicatedCluster.start(["db", "logs"], {
      transferMs: (directory) => (slow.endsWith(directory) ? 110_000 : 100),
    });
    slow = volumeRecordOf(await world.volumeOf("logs")).current;
    await world.cluster.clock.advance("100s");
    await expectOnlyDbFailsOver(world);
  });

  test("with where its pod may run is its own", async () => {
    await using world = await ReplicatedCluster.start(["db", "logs"]);
    const { client, clock } = world.cluster;
    const spec = { template: { spec: { nodeSelector: { "kubernetes.io/hostname": world.primary } } } };
    await world.run(() =>
      client.patch(resources.statefulSets, { namespace: "default", name: "logs" }, { spec }, merge),
    );
    await clock.advance("3m");
    world.app("logs").starts.pop();
    expect(await codesOf(world)).toEqual(["StandbyBehind logs"]);
    await expectOnlyDbFailsOver(world);
  });
});

test("a copy that takes two seconds to send is still at most ten seconds old", async () => {
  await using world = await ReplicatedCluster.start(["db"], { transferMs: () => 2_000 });
  const { cluster, primary, standby } = world;
  await cluster.clock.advance("30s");
  const caller = { world: world.kubelets.get(standby)!.world, client: cluster.client };
  const ages = [];
  for (let step = 0; step < 100; step++) {
    await cluster.clock.advance(250);
    const state = await world.run(() =>
      callKubelet(caller, standby, standbyRoutes.state, { name: `default.${primary}` }),
    );
    ages.push(state.copy!.ageMs!);
  }
  expect(Math.max(...ages)).toBeWithin(9_000, 10_200);
});

test("a claim that is deleted and created again does not join its pod's other volumes", async () => {
  await using world = await ReplicatedCluster.start(["db"]);
  const volume = await world.volumeOf("db");
  const { items: pods } = await world.run(() => world.cluster.client.list(resources.pods, {}));
  const deleted = { ...volume, status: { phase: "Released" as const } };
  const group = replicationGroupOf(world.primary, { volumes: [volume, deleted], pods, moves: [] });
  expect(
    setsOf(group)
      .map((set) => [set.members.length, set.pods.length])
      .toSorted(),
  ).toEqual([
    [1, 0],
    [1, 1],
  ]);
});

test("nodes of 6773f193d and later ones replicate to each other", async () => {
  await using world = await ReplicatedCluster.start(["db", "logs"], { isCurrent: (name) => name.endsWith("2") });
  await world.cluster.clock.advance("1m");
  world.cluster.node(world.primary).kill();
  await world.until(() => world.apps.values().every(({ running }) => running), 20_000);
  await world.untilProtected("db");
});

test("a failover from a node that is up starts no pod until the old one has stopped", async () => {
  await using world = await ReplicatedCluster.start(["db"]);
  const { client, clock } = world.cluster;
  const old = world.app("db").running!;
  old.onTerminate(() => old.sleep(25_000));
  const { spec } = await world.run(() => client.get(resources.pods, { namespace: "default", name: "db-0" }));
  const request = { spec: { promote: true } };
  await world.run(() => client.patch(volumeReplications, { name: `default.${world.primary}` }, request, merge));
  await clock.advance("5s");
  // A ReplicaSet replaces a pod that is terminating.
  const metadata = { namespace: "default", name: "next" };
  await world.run(() => client.create(resources.pods, { metadata, spec: { ...spec, nodeName: undefined } }));
  const nodeOfNext = async () => (await world.run(() => client.get(resources.pods, metadata))).spec.nodeName;
  await clock.advance("15s");
  expect([world.app("db").running === old, await nodeOfNext()]).toEqual([true, undefined]);
  await clock.advance("10s");
  expect(await nodeOfNext()).toBe(world.standby);
});

test("a node of 6773f193d says which claim stops the copies of the others", async () => {
  await using world = await ReplicatedCluster.start(["db", "logs"], { isCurrent: (name) => name.endsWith("2") });
  const { client, clock } = world.cluster;
  const spec = { template: { spec: { nodeSelector: { "kubernetes.io/hostname": world.primary } } } };
  await world.run(() => client.patch(resources.statefulSets, { namespace: "default", name: "logs" }, { spec }, merge));
  await clock.advance("3m");
  expect((await world.statusOf("db"))!.message).toMatch(/logs cannot be copied.*upgraded/);
});

test("the last cycle of a handover takes no snapshot of a volume that a container still uses", async () => {
  await using world = await ReplicatedCluster.start(["db"]);
  const { primary, standby } = world;
  const { directory } = parseLocation(volumeRecordOf(await world.volumeOf("db")).current);
  const request = { name: `default.${primary}`, standby, sets: [[directory]], parents: [], isFinal: true };
  const caller = { world: world.kubelets.get(primary)!.world, client: world.cluster.client };
  expect(await world.run(() => callKubelet(caller, primary, primaryRoutes.capture, request))).toEqual([
    { directory, error: "a container still uses the volume", isRewound: false },
  ]);
});

test("a volume that no pod uses fails over without a critical alarm", async () => {
  await using world = await ReplicatedCluster.start(["db", "spare"]);
  const { client, clock } = world.cluster;
  const spare = { namespace: "default", name: "spare" };
  await world.run(() => client.patch(resources.statefulSets, spare, { spec: { replicas: 0 } }, merge));
  await clock.advance("1m");
  world.cluster.node(world.primary).kill();
  await clock.advance("1m");
  const problems = (await world.problems()).map(({ severity, object }) => `${severity} ${object?.name}`);
  expect(problems).toEqual(["critical db", "warning spare"]);
});
