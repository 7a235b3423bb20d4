/** Backup jobs from the kubelet's routes down to its runtime, its storage helper and restic, which record their calls. */
import { describe, expect, test } from "bun:test";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { namespacedMeta } from "#test/support/live-objects.ts";
import type { VolumeBackupJob } from "../api/backups.ts";
import { type Repository, type ResticBackupOptions, ResticError } from "../restic/index.ts";
import { backupHookOf } from "./hooks.ts";
import { backupExtension } from "./index.ts";

const repositoryOf = (label: string): Repository => ({ url: label, label, password: "", credentials: {} });
const local = { directory: "db", tags: ["claim=db"] };
const mounted = { directory: "nfs", tags: [], mount: { podUid: "uid-db", volumeName: "share" } };

/** The keys of `hooks` are like `pre/command`. */
function podWith(hooks: Record<string, string>, name = "db") {
  const annotations = Object.fromEntries(
    Object.entries(hooks).map(([key, value]) => [key.replace("/", ".hook.backup.velero.io/"), value]),
  );
  return { metadata: namespacedMeta({ name, annotations }), spec: { containers: [{ name: "main" }] } };
}

function start(hooks: Record<string, string> = {}) {
  const world = createFakeWorld({ startMs: 0 });
  const calls: string[] = [];
  const state = { fingerprint: "same" as string | undefined, isMounted: true, leftovers: [] as string[] };
  const note = (name: string, ...args: unknown[]) => {
    const words = args
      .filter((each) => !(each instanceof AbortSignal))
      .map((each) => JSON.stringify(each).replaceAll('"', ""));
    calls.push([`${world.clock.now() / 1000}s`, name, ...words].join(" "));
  };
  const recorded =
    (name: string, result?: () => unknown) =>
    async (...args: unknown[]) => {
      note(name, ...args);
      return result?.();
    };

  async function exec(id: string, options: { command: string[] }) {
    note("exec", id, options);
    const [command] = options.command;
    const exited = command === "hang" ? Promise.withResolvers().promise : Number(command !== "true");
    const stderr = command === "complain" ? [Buffer.from("denied\n")] : [];
    const streamOf = (chunks: Buffer[]) =>
      new ReadableStream({
        start(stream) {
          for (const chunk of chunks) stream.enqueue(chunk);
          stream.close();
        },
      });
    return { exited, stderr: streamOf(stderr), stdout: streamOf([]), close: () => note("close") };
  }
  const open = ({ label }: Repository) => ({
    restore: recorded(`restore from ${label}`),
    async saveDirectory(path: string, options: ResticBackupOptions) {
      note(`save to ${label}`, path, options);
      options.onProgress?.(0.255);
      if (label === "slow")
        await new Promise<void>((resolve) => {
          world.clock.after(3_000, resolve);
        });
      if (label === "full") throw new ResticError("Full", "no space");
      return { snapshotId: label };
    },
  });
  const kubelet = {
    world,
    nodeName: "m1",
    directory: "/kubelet",
    runtime: { exec },
    runtimePod: async () => ({ containers: [{ id: "c1", name: "main", state: "running", attempt: 0 }] }),
    pods: () => [podWith({ "pre/command": "unrelated" }, "other"), podWith({}, "web"), podWith(hooks)],
    mountPathOf: ({ metadata }: ReturnType<typeof podWith>, name: string) =>
      state.isMounted ? `/pods/${metadata.name}/${name}` : undefined,
    events: { pod: (_: unknown, ...event: string[]) => note("event", ...event) },
    host: {
      list: async () => state.leftovers,
      storage: {
        mountIdleVolumes: recorded("mount", () => state.fingerprint),
        fingerprintOf: async () => "same",
        removeMountPoint: recorded("unmount"),
        removeLocal: recorded("remove"),
        removeLeftovers: recorded("remove"),
        findBrokenMounts: recorded("probe"),
      },
    },
    localVolumes: {
      pathOf: (kind: string, name: string) => `/${kind}/${name}`,
      temporaryPathOf: (name: string, purpose: string) => `/staging/${purpose}-${name}`,
      deletedBytesOn: async () => 30,
      resolveSources: async (sources: unknown) => sources,
      copyTogether: async (directories: unknown, writers: unknown[]) =>
        note("copy", directories, `${writers.length} writers`),
      async fill(name: string, options: { write(path: string): Promise<void> }) {
        note("fill", name, options);
        await options.write("/new");
      },
    },
  };

  const handlers = new Map<string, (...args: unknown[]) => Promise<Response>>();
  const router = {
    serve: ({ path }: { path: string }, handle: never) => handlers.set(path, handle),
    serveRaw: (path: string, handle: never) => handlers.set(path, handle),
  };
  const options = {
    restic: { open },
    repositoriesDir: "/kept",
    freeBytesOf: async () => 12,
    list: recorded("list", () => "listing"),
    serve: (_: Request, ...args: unknown[]) => args,
  };
  backupExtension(options as never).routes!(kubelet as never, router as never);
  const call = (route: string, input: object, second: unknown = new AbortController().signal) =>
    handlers.get(`/backups/${route}`)!(input, second);

  /** Returns the job's calls, and then its distinct reports. */
  async function run(route: string, job: object): Promise<string> {
    const response = await call(route, job);
    expect(response.headers.get("Content-Type")).toBe("application/jsonl");
    const reports = response.text();
    await world.advance(120_000);
    return [...calls.splice(0), ...new Set((await reports).trim().split("\n"))].join("\n");
  }
  const save = (job: Partial<VolumeBackupJob> = {}) =>
    run("save", {
      volumes: [local],
      podUids: ["uid-web", "uid-db"],
      hookBudgetMs: 30_000,
      repositories: [repositoryOf("m2")],
      ...job,
    });
  return { world, state, calls, call, run, save };
}

test.each<[string, Record<string, string>, Partial<VolumeBackupJob>]>([
  [
    "reads idle volumes in place, and reports each copy",
    {},
    { volumes: [local, mounted], repositories: ["full", "slow"].map(repositoryOf) },
  ],
  [
    "copies a group that has a single file",
    {},
    { volumes: [local, { directory: "file", tags: [], hostPath: { path: "/srv/file", isFile: true } }] },
  ],
  [
    "copies between the hooks, and survives a failed post hook",
    { "pre/command": "true", "post/command": "complain" },
    {},
  ],
  [
    "saves nothing after a failed pre hook, but runs the post hook",
    { "pre/command": "false", "post/command": "true" },
    {},
  ],
  ["continues after a hook that may fail", { "pre/command": "hang", "pre/on-error": "Continue" }, {}],
  [
    "gives post hooks ten seconds beyond the budget",
    { "pre/command": "hang", "post/command": "hang" },
    { hookBudgetMs: 5_000 },
  ],
  ["runs no hook without a budget", { "pre/command": "true", "post/command": "true" }, { hookBudgetMs: 0 }],
  ["fails if the pod of a mount is gone", {}, { volumes: [mounted], podUids: ["uid-web"] }],
])("a job %s", async (_, hooks, job) => {
  expect(await start(hooks).save(job)).toMatchSnapshot();
});

test.each([
  ["is busy", undefined],
  ["changes during the read", "other"],
])("a volume that %s is copied, after leftovers are removed", async (_, fingerprint) => {
  const { state, save } = start();
  Object.assign(state, { fingerprint, leftovers: ["volume"] });
  expect(await save()).toMatchSnapshot();
});

test("the copy of a volume that was unmounted meanwhile is not reported as saved", async () => {
  const { world, state, save } = start({ "post/command": "true" });
  world.clock.after(1_000, () => {
    state.isMounted = false;
  });
  expect(await save({ volumes: [mounted], repositories: [repositoryOf("slow")] })).toEndWith(
    '{"error":"its pod no longer mounts it","reason":"Other"}',
  );
});

test.each([
  [5_000, '"snapshotId":"m2"'],
  [60_000, "its pod no longer mounts it"],
])("a job waits briefly for a restarted kubelet that sets up the volume after %d ms", async (delayMs, expected) => {
  const { world, state, save } = start();
  state.isMounted = false;
  world.clock.after(delayMs, () => {
    state.isMounted = true;
  });
  expect(await save({ volumes: [mounted], repositories: [repositoryOf("m2")] })).toContain(expected);
});

test("timestamps are trusted only if the last read of every copy succeeded", async () => {
  const { save } = start();
  const readsAll = async (...labels: string[]) =>
    (await save({ repositories: labels.map(repositoryOf) })).includes("readsAll:true");
  expect([await readsAll("m2"), await readsAll("m2"), await readsAll("m2", "full"), await readsAll("m2")]).toEqual([
    true,
    false,
    true,
    true,
  ]);
});

test("a restore fills a new volume directory", async () => {
  const job = { repository: repositoryOf("m2"), snapshotId: "abc", directory: "db.1", capacityBytes: 9, sizeBytes: 7 };
  expect(await start().run("restore", job)).toMatchSnapshot();
});

test.each([
  ["command", '["sh", 1]'],
  ["command", "[]"],
  ["command", "[sh"],
  ["timeout", "0s"],
  ["timeout", "1h1ms"],
  ["timeout", "soon"],
  ["on-error", "Ignore"],
])("a hook's %s cannot be %s", (name, value) => {
  expect(() =>
    backupHookOf(podWith({ "pre/command": "true", "pre/timeout": "1h", [`pre/${name}`]: value }), "pre"),
  ).toThrowErrorMatchingSnapshot();
});

describe("a hosted repository", () => {
  const grant = { token: "t".repeat(32), name: "m2", access: "append" };
  const basic = `Basic ${btoa(`kubun:${grant.token}`)}`;

  test("is served for a minute, and only with its token", async () => {
    const { world, call } = start();
    const get = (Authorization: string) =>
      call("repository/*", new Request("http://m1", { headers: { Authorization } }), "/backups/repository/config");
    expect<unknown>(await call("grant", grant)).toBe(true);
    await world.advance(60_000);
    await call("grant", { ...grant, token: "u".repeat(32), name: "m3" });
    expect<unknown>(await get(basic)).toEqual(["config", { directory: "/kept/m2", access: "append" }]);
    for (const header of ["", "Basic _", `Not${basic}`, `${basic} x`, `Basic ${btoa(grant.token)}`])
      await expect(get(header)).rejects.toThrow("Unauthorized");
    await world.advance(1);
    await expect(get(basic)).rejects.toThrow("Unauthorized");
  });

  test.each([{ token: "t".repeat(31) }, { name: "../m2" }, { name: "m2/.." }, { directory: "disk/" }])(
    "is not granted with %j",
    async (invalid) => {
      await expect(start().call("grant", { ...grant, ...invalid })).rejects.toThrow("invalid repository");
    },
  );

  test("has the room that the files of deleted claims take", async () => {
    expect<unknown>(await start().call("listing", { ...grant, measuresRoom: true })).toMatchObject({ freeBytes: 42 });
  });

  test("is probed first, and listed once for concurrent requests", async () => {
    const { call, calls } = start();
    expect<unknown>(await Promise.all([call("listing", grant), call("listing", grant)])).toEqual([
      "listing",
      "listing",
    ]);
    await call("listing", grant);
    expect(calls).toEqual([
      "0s probe [/kept]",
      "0s probe [/kept]",
      "0s list /kept/m2",
      "0s probe [/kept]",
      "0s list /kept/m2",
    ]);
  });
});
