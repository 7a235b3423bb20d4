/**
 * Runs every pair of operations on one volume, with each stopped before each of its writes to the volume or to a node.
 * The checks read the stored annotations, so they do not depend on the code that they judge.
 */
import { beforeEach, expect, test } from "bun:test";
import { createClient, resourceReferences, switchVolumes } from "#api/client/index.ts";
import {
  localVolumeAnnotations as keys,
  localVolumeInventories,
  replicatedVolumesFeature,
  VolumeConflictError,
  volumeMoves,
} from "#api/index.ts";
import { volumeMoveController } from "#control/controllers/volume-move/controller.ts";
import { volumeRecordController } from "#control/controllers/volume-record/controller.ts";
import { restores } from "#features/backup/api/index.ts";
import type { BackupEngine } from "#features/backup/controllers/index.ts";
import { restoreController } from "#features/backup/controllers/restore/controller.ts";
import { volumeReplications } from "#features/replication/api/index.ts";
import { replicationControllers } from "#features/replication/controllers/index.ts";
import { admin } from "../apiserver/harness.ts";
import { addBackup, bucket, createEngine, savedVolume } from "../backup/stored-backups.ts";
import { ControllerStepper, SharedApiServer, startMs } from "./stepper.ts";
import { claimOf, localVolumeLocation, nodeOf, volumeOf } from "./storage-objects.ts";

const api = new SharedApiServer();
const { nodes, persistentVolumeClaims: claims, persistentVolumes: volumes } = resourceReferences;
const directory = "replicated.data";
const first = `m1/${directory}`;
let engine: BackupEngine;

type Intercept = ControllerStepper["intercept"];

interface Operation {
  /** The value of the volume's lock while this operation holds it. */
  readonly lock: string;
  /** Resolves to whether the operation has ended. */
  step(): Promise<boolean>;
}

/** `id` tells two operations of one kind apart. */
type Begin = (id: string, intercept: Intercept, disks: Set<string>) => Promise<Operation>;

const operations: Record<string, Begin> = {
  async move(id, intercept) {
    await api.add(volumeMoves, { metadata: { name: id }, spec: { volumeName: "data", sourceNodeName: "m1" } });
    const controller = new ControllerStepper(api, volumeMoveController, {
      chooseNodeForVolumes: async () => ({ nodeName: "m3" }),
    });
    controller.intercept = intercept;
    const step = async () => {
      await controller.reconcile(id);
      return ["Succeeded", "Failed"].includes((await api.get(volumeMoves, id)).status?.phase ?? "");
    };
    return { lock: id, step };
  },

  async failover(_, intercept) {
    const name = "default.m1";
    const promoted = { name: "data", sourceDirectory: directory, targetDirectory: `${directory}.standby` };
    const promotion = { manual: true, volumes: [{ ...promoted, generation: "0".repeat(16), capacityBytes: 1 }] };
    await api.add(volumeReplications, {
      metadata: { name },
      spec: { namespace: "default", nodeName: "m1" },
      status: { phase: "FailingOver", standby: "m2", copyTime: "2026-06-10T11:59:55Z", promotion },
    });
    const controller = new ControllerStepper(api, replicationControllers[0]!);
    controller.intercept = intercept;
    const lock = "kubun.dev/failover";
    const step = async () => {
      await controller.reconcile(name);
      return !(await api.get(volumeReplications, name)).status!.promotion && (await read()).lock !== lock;
    };
    return { lock, step };
  },

  async restore(id, intercept) {
    const spec = { backupName: "b", volumes: [{ source: "data", volumeName: "data" }] };
    await api.add(restores, { metadata: { name: id }, spec });
    const controller = new ControllerStepper(api, restoreController, {
      backups: engine,
      chooseNodeForVolumes: async () => ({ nodeName: "m1" }),
    });
    controller.intercept = intercept;
    const step = async () => {
      // A restore backs off after an error.
      await controller.world.advance(60_000);
      await controller.reconcile(id);
      return ["Succeeded", "Failed"].includes((await api.get(restores, id)).status?.phase ?? "");
    };
    return { lock: `kubun.dev/restore/${id}`, step };
  },

  /** `agent volume restore --directory`. A user whose command is refused gives up, and one whose command dies repeats it. */
  async command(id, intercept, disks) {
    const to = `m2/${directory}.${id}`;
    disks.add(to);
    const send = api.cluster.transportAs(admin);
    const transport = async (request: Request) => {
      await intercept(`${request.method} ${new URL(request.url).pathname.replace("/api/v1/", "")}`, request);
      return send(request);
    };
    const client = createClient({ transport, userAgent: "test" });
    const step = async () => {
      const volume = await api.get(volumes, "data");
      const change = { volume, from: localVolumeLocation(volume), to, nowMs: startMs, kept: { mayBeNewer: false } };
      await switchVolumes(client, { kind: "restore", name: "" }, [change], () => false).catch((error: unknown) => {
        if (!(error instanceof VolumeConflictError)) throw error;
      });
      return true;
    };
    return { lock: "kubun.dev/restore/", step };
  },

  import: (id, intercept, disks) => review(id, intercept, disks, () => ({ setAsideFrom: "data" })),
  conflict: (id, intercept, disks) =>
    review(id, intercept, disks, (volumeUid) => ({ volumeUid, epoch: "2026-06-10T13:00:00Z" })),
};

/** A node reports a directory with this label, and the leader reviews the record. */
async function review(id: string, intercept: Intercept, disks: Set<string>, labelOf: (uid: string) => object) {
  const name = `${directory}.${id}`;
  const label = labelOf((await api.get(volumes, "data")).metadata.uid);
  const directories = [{ kind: "localVolumes" as const, name, ...label }];
  await api.add(localVolumeInventories, { metadata: { name: id }, spec: { directories } });
  disks.add(`${id}/${name}`);
  const controller = new ControllerStepper(api, volumeRecordController);
  controller.intercept = intercept;
  const step = async () => {
    await controller.reconcile("data");
    const { lock, former } = await read();
    return former.includes(`${id}/${name}`) && (lock === undefined || lock === "kubun.dev/conflict");
  };
  return { lock: "kubun.dev/conflict", step };
}

async function read() {
  const volume = await api.get(volumes, "data");
  const annotations = volume.metadata.annotations!;
  const former = [keys.setAside, keys.newerFiles].flatMap((key) => annotations[key]?.split(",") ?? []);
  return { lock: annotations[keys.moving], location: localVolumeLocation(volume), former };
}

/** The directories on the nodes, and what has happened to the volume. */
class World {
  readonly violations: string[] = [];
  /** Only complete directories. */
  readonly disks = new Set([first]);
  /** The directories that pods could have written to, and whose files no move has copied. */
  readonly #written = new Set([first]);
  #last: Awaited<ReturnType<typeof read>> = { lock: undefined, location: first, former: [] };

  async answerAsNode(line: string, request: Request): Promise<Response> {
    const [, node, path = ""] = /nodes\/(\w+)\/proxy\/(.*)/.exec(line)!;
    const { searchParams } = new URL(request.url);
    const body = (await request.json().catch(() => ({}))) as {
      directory?: string;
      volumes?: { targetDirectory?: string }[];
    };
    const named = `${node}/${path.split("/")[1]}`;
    if (request.method === "DELETE") this.disks.delete(named);
    if (searchParams.get("pass") === "last") {
      this.disks.add(named);
      this.#written.delete(`m1/${searchParams.get("directory")}`);
    }
    if (path.endsWith("/promote")) this.disks.add(`${node}/${body.volumes![0]!.targetDirectory}`);
    if (body.directory === undefined)
      return Response.json({ isInUse: false, isReceiving: false, hasPoolFailed: false });
    this.disks.add(`${node}/${body.directory}`);
    return new Response(`${JSON.stringify({ result: true })}\n`);
  }

  /** Call it whenever the operation with this lock may have written. */
  async check(lock: string): Promise<void> {
    const old = this.#last;
    const now = await read();
    this.#last = now;
    const isChoice = old.lock === "kubun.dev/conflict" && lock.startsWith("kubun.dev/restore/");
    const mayChange = old.lock === undefined || old.lock === lock || isChoice;
    if (now.lock !== old.lock && !mayChange) this.violations.push(`${lock} replaced the lock ${old.lock}`);
    if (now.location !== old.location && !mayChange) this.violations.push(`${lock} switched under ${old.lock}`);
    if (now.lock !== undefined) return;
    this.#written.add(now.location);
    if (!this.disks.has(now.location)) this.violations.push(`pods may mount ${now.location}, which is incomplete`);
  }

  checkEnd(): void {
    const { lock, location, former } = this.#last;
    if (lock !== undefined && lock !== "kubun.dev/conflict") this.violations.push(`${lock} was left`);
    for (const each of this.#written) {
      if (!this.disks.has(each)) this.violations.push(`${each} was deleted`);
      else if (![location, ...former].includes(each)) this.violations.push(`${each} was forgotten`);
    }
  }
}

/** Runs an operation, and stops it once: it then waits, or dies and starts over. */
class Runner {
  hasEnded = false;
  hasStopped = false;
  readonly #world: World;
  #operation!: Operation;
  #stopped = Promise.withResolvers<void>();
  readonly #resumed = Promise.withResolvers<void>();
  #running: Promise<void> | undefined;

  private constructor(world: World) {
    this.#world = world;
  }

  static async begin(world: World, kind: string, id: string, stopAt: number, dies: boolean): Promise<Runner> {
    const runner = new Runner(world);
    let writes = 0;
    const intercept: Intercept = async (line, request) => {
      await world.check(runner.#operation.lock);
      const isOfNode = line.includes("/proxy/");
      const isStep = request.method !== "GET" && (isOfNode || line.includes("persistentvolumes/"));
      // A move's passes before the last change nothing that another operation sees.
      if (isStep && !/pass=\d|\/reader/.test(request.url) && writes++ === stopAt) {
        runner.hasStopped = true;
        runner.#stopped.resolve();
        await runner.#resumed.promise;
        if (dies) throw new Error("killed");
      }
      return isOfNode && world.answerAsNode(line, request);
    };
    runner.#operation = await operations[kind]!(id, intercept, world.disks);
    return runner;
  }

  /** Resolves when the operation has stopped or ended, or has waited for the other one in vain. */
  run(): Promise<void> {
    this.#running ??= this.#steps().finally(() => (this.#running = undefined));
    return Promise.race([this.#running, this.#stopped.promise]);
  }

  resume(): Promise<void> {
    this.#stopped = Promise.withResolvers();
    this.#resumed.resolve();
    return this.run();
  }

  async #steps(): Promise<void> {
    for (let step = 0; step < 10 && !this.hasEnded; step++) {
      this.hasEnded = await this.#operation.step().catch(() => false);
      await this.#world.check(this.#operation.lock);
    }
  }
}

async function interleave(kinds: readonly [string, string], stops: readonly [number, number], dies: boolean) {
  const annotations = { [keys.used]: "once", [keys.directory]: directory };
  await api.add(volumes, volumeOf("data", { metadata: { annotations } }));
  const world = new World();
  const a = await Runner.begin(world, kinds[0], "a", stops[0], dies);
  await a.run();
  const b = await Runner.begin(world, kinds[1], "b", stops[1], dies);
  await b.run();
  for (const each of [a, b, a, b, a]) await each.resume();
  world.checkEnd();
  if (!a.hasEnded || !b.hasEnded) world.violations.push("an operation has not ended");

  for (const resource of [volumeMoves, restores, volumeReplications, localVolumeInventories, volumes]) {
    for (const name of await api.names(resource))
      await api.remove(resource, name.split(" ")[0]!).catch(() => undefined);
  }
  return { violations: world.violations.map((each) => `${stops.join()}${dies ? " killed" : ""}: ${each}`), a, b };
}

beforeEach(async () => {
  for (const name of ["m1", "m2", "m3", "a", "b"])
    await api.add(nodes, {
      metadata: { name },
      status: { ...nodeOf(name).status, declaredFeatures: [replicatedVolumesFeature] },
    });
  await api.add(claims, claimOf("data", { spec: { volumeName: "data" } }));
  const created = await createEngine(api);
  created.store(`${bucket} m1`, { id: "data" });
  engine = created.engine;
  await addBackup(api, "b", { status: { volumes: [savedVolume("data")] } });
});

const kinds = Object.keys(operations);
// One controller runs a namespace's failovers on a node in turn. Two commands share a lock, and the later one wins.
const pairs = kinds
  .flatMap((a) => kinds.map((b) => [a, b] as const))
  .filter(([a, b]) => a !== b || a === "move" || a === "restore");

test.each(pairs)(
  "%s, interrupted by %s",
  async (one, other) => {
    const violations: string[] = [];
    let interrupted = 0;
    for (const dies of [false, true]) {
      for (let stopA = 0, isLastA = false; !isLastA; stopA++) {
        for (let stopB = 0, isLastB = false; !isLastB; stopB++) {
          const run = await interleave([one, other], [stopA, stopB], dies);
          violations.push(...run.violations);
          [isLastA, isLastB] = [!run.a.hasStopped, !run.b.hasStopped];
          if (!isLastA) interrupted++;
        }
      }
    }
    expect(violations).toEqual([]);
    expect(interrupted).toBeGreaterThan(1);
  },
  300_000,
);
