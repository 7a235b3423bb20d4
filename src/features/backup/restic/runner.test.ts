/** The runner with a scripted child process and a simulated disk. restic.test.ts uses the real restic. */
import { afterEach, describe, expect, jest, mock, spyOn, test } from "bun:test";
import * as fs from "node:fs";
import { homedir } from "node:os";
import type { Sandbox } from "#lib/linux/index.ts";
import { sha256Hex } from "#lib/pki/index.ts";
import { testDirectory } from "#test/support/test-directory.ts";
import { createRestic, type ResticOptions } from "./runner.ts";
import type { OpenRepository, Repository } from "./types.ts";

/** A run fails if it has `stderr`. With `hangsUntil`, it exits only on that signal. */
interface Reply {
  stdout?: string | Uint8Array;
  stderr?: string;
  hangsUntil?: string;
  hasClosedStdin?: boolean;
}

const mib = 2 ** 20;
const summary = { stdout: '{"message_type":"summary","snapshot_id":"abc","total_bytes_processed":7,"data_added":3}\n' };
const locked = { stderr: "repository is already locked" };
const full = { stderr: "no space left on device" };
const tagged = { host: "m1", tags: ["a=1", "b=2"] };
const save = (restic: OpenRepository) => restic.saveDirectory("/data/volume", tagged);
const restore = (restic: OpenRepository) => restic.restore("abc", "/data/volume");
const prune = (restic: OpenRepository) => restic.prune();
async function* lines() {
  yield Buffer.from("one");
  yield Buffer.from("two");
}

afterEach(() => {
  mock.restore();
  jest.useRealTimers();
});

function start(replies: Reply[] = [], repository: Partial<Repository> = {}, options: Partial<ResticOptions> = {}) {
  const directory = fs.realpathSync(testDirectory());
  const abort = new AbortController();
  const hanging = Promise.withResolvers<void>();
  const calls: string[] = [];
  const runs: { command: string[]; env: Record<string, string>; cwd: string; files: string[] }[] = [];
  const disk = { freeMib: 1_000 };
  const shorten = (text: string) => text.replaceAll(directory, "WORK").replaceAll(/WORK\/runs\/\w+/g, "RUN");

  function spawn(command: string[], { env, cwd, ...streams }: (typeof runs)[number]) {
    const { stdout = "", stderr, hangsUntil, hasClosedStdin } = replies.shift() ?? {};
    const paths = fs
      .readdirSync(env["TMPDIR"]!)
      .sort()
      .map((name) => `${env["TMPDIR"]}/${name}`);
    const files = paths.map((path) =>
      shorten(`${path} ${fs.statSync(path).mode.toString(8)} ${fs.readFileSync(path, "utf8")}`),
    );
    expect<object>(streams).toEqual({ stdin: "pipe", stdout: "pipe", stderr: "pipe" });
    runs.push({ command: command.map(shorten), env, cwd: shorten(cwd), files });
    calls.push(
      shorten(
        command
          .slice(1)
          .filter((word) => !/^--(password-file|.*cache)/.test(word))
          .join(" "),
      ),
    );

    const killed = Promise.withResolvers<number>();
    const child = {
      pid: 1,
      exitCode: hangsUntil ? null : Number(stderr !== undefined),
      exited: hangsUntil ? killed.promise : Promise.resolve(Number(stderr !== undefined)),
      stdout: [typeof stdout === "string" ? Buffer.from(stdout) : stdout],
      stderr: (stderr ?? "").split(/(?<=\n)/).map((line) => Buffer.from(line)),
      stdin: {
        write(chunk: Buffer) {
          calls.push(`< ${chunk.toString()}`);
          if (hasClosedStdin) throw new Error("EPIPE");
        },
        flush() {},
        end: () => calls.push("< EOF"),
      },
      kill(signal: string) {
        if (child.exitCode !== null) return;
        calls.push(signal);
        if (signal === hangsUntil) killed.resolve((child.exitCode = 1));
      },
    };
    if (hangsUntil) hanging.resolve();
    return child;
  }

  fs.writeFileSync(`${directory}/restic`, "");
  spyOn(Bun, "which").mockImplementation((name, { PATH } = {}) =>
    PATH === process.env["PATH"] ? `${directory}/${name}` : null,
  );
  spyOn(Bun, "spawn").mockImplementation(spawn as never);
  const statfs = () => ({ type: 1, bsize: mib, blocks: 2_000, bavail: disk.freeMib, files: 1e6, ffree: 1e6 });
  spyOn(fs, "statfsSync").mockImplementation(statfs as never);
  const restic = createRestic({ directory, ...options }).open(
    { url: "/disk/m1", label: "m1", password: btoa("sesame"), credentials: {}, ...repository },
    abort.signal,
  );
  return { restic, calls, runs, directory, abort, disk, hanging: hanging.promise };
}

test.each<[string, (restic: OpenRepository) => Promise<unknown>, Reply[]]>([
  ["saves a directory", save, [summary]],
  [
    "rereads all files on request",
    (restic) => restic.saveDirectory("/data/volume", { ...tagged, readsAll: true }),
    [summary],
  ],
  ["rejects a backup without a summary", save, [{ stdout: '{"message_type":"status"}\n' }]],
  [
    "resends a stream after it has removed stale locks",
    (restic) => restic.saveStream("objects", lines, tagged),
    [{ ...locked, hasClosedStdin: true }, {}, summary],
  ],
  ["unlocks only once", save, [locked, {}, locked]],
  [
    "stops restic as soon as the target is full",
    save,
    [{ stderr: `${full.stderr}\n${"x".repeat(20_000)}`, hangsUntil: "SIGINT" }],
  ],
  ["judges only the tail of stderr", save, [{ stderr: `${locked.stderr}\n${"again\n".repeat(3_000)}end` }]],
  ["restores sparse files if restic can", restore, [{ stdout: "  --sparse  restore files as sparse" }]],
  ["restores with an old restic", restore, []],
  [
    "dumps a file",
    async (restic) => (await Array.fromAsync(restic.dump("abc", "objects"))).join(),
    [{ stdout: "text" }],
  ],
  ["forgets and prunes", (restic) => restic.forget(["abc", "def"]).then(() => restic.prune()), []],
  ["prunes a full repository without repacking", prune, [full]],
  ["does not repeat a prune that fails otherwise", prune, [{ stderr: "timeout" }]],
  ["reads all data in a check", (restic) => restic.check(), []],
  ["adds a password", (restic) => restic.addPassword(btoa("new")), []],
  ["lists an empty repository", (restic) => restic.snapshots(), [{ stdout: "null" }]],
  [
    "sorts snapshots across time zones",
    (restic) => restic.snapshots(),
    [{ stdout: '[{"id":"new","time":"2026-01-01T01:00:00Z"},{"id":"old","time":"2026-01-01T09:00:00+09:00"}]' }],
  ],
  ["rejects a malformed listing", (restic) => restic.snapshots(), [{ stdout: "[{}]" }]],
  ["rejects a malformed key", (restic) => restic.keyDigest(), [{ stdout: '{"encrypt":"e","mac":{}}' }]],
])("%s", async (_, act, replies) => {
  const { restic, calls, directory } = start(replies);
  const result = await act(restic).catch(String);
  expect([...calls, result]).toMatchSnapshot();
  expect(fs.readdirSync(`${directory}/runs`)).toEqual([]);
});

test("the digest that backups pin covers the whole master key", async () => {
  const { restic } = start([{ stdout: '{"encrypt":"e","mac":{"k":"k","r":"r"}}' }]);
  expect(await restic.keyDigest()).toBe(sha256Hex("e,k,r"));
});

test("reads at most 64 MiB of output", async () => {
  const { restic } = start([{ stdout: new Uint8Array(64 * mib) }, { stdout: new Uint8Array(64 * mib + 1) }]);
  await restic.check();
  await expect(restic.check()).rejects.toThrow("restic's output is too long");
});

test("reports progress, and ignores other output", async () => {
  const { restic } = start([
    { stdout: `note {}\n{"message_type":"status","percent_done":0.5}\n${summary.stdout}{}\n` },
  ]);
  const onProgress = mock();
  expect((await restic.saveDirectory("/data", { ...tagged, onProgress })).snapshotId).toBe("abc");
  expect(onProgress.mock.calls).toEqual([[0.5]]);
});

test("removes what a killed process left, and creates a local repository's directory", async () => {
  const directory = testDirectory();
  for (const name of ["runs", "cache", "staging"]) fs.mkdirSync(`${directory}/${name}`);
  const { restic, calls } = start([], { url: `${directory}/m1` }, { directory });
  expect(fs.readdirSync(directory)).toEqual(["staging"]);
  await restic.init();
  expect([calls, fs.readdirSync(directory).sort()]).toEqual([["init"], ["cache", "m1", "runs", "sandbox", "staging"]]);
});

test("says how to install restic", async () => {
  const { restic } = start();
  spyOn(Bun, "which").mockReturnValue(null);
  await expect(restic.check()).rejects.toMatchObject({
    reason: "NotInstalled",
    message: expect.stringContaining("apt install restic"),
  });
});

describe("stops restic", () => {
  test("without closing stdin if the input fails", async () => {
    const { restic, calls } = start([{ hangsUntil: "SIGKILL" }]);
    async function* broken() {
      yield* lines();
      throw new Error("truncated");
    }
    await expect(restic.saveStream("objects", broken, tagged)).rejects.toThrow("truncated");
    expect(calls.slice(1)).toEqual(["< one", "< two", "SIGKILL"]);
  });

  test("if its reader leaves", async () => {
    const { restic, calls } = start([{ stdout: "text", hangsUntil: "SIGINT" }]);
    const chunks = restic.dump("abc", "objects")[Symbol.asyncIterator]();
    await chunks.next();
    await chunks.return?.();
    expect(calls.slice(1)).toEqual(["SIGINT"]);
  });

  test("by force five seconds after a cancellation", async () => {
    jest.useFakeTimers();
    const { restic, calls, abort, hanging } = start([{ hangsUntil: "SIGKILL" }]);
    const result = restic.check().catch(String);
    await hanging;
    abort.abort("canceled");
    jest.advanceTimersByTime(4_999);
    expect(calls.slice(1)).toEqual(["SIGINT"]);
    jest.advanceTimersByTime(1);
    expect([await result, jest.getTimerCount()]).toEqual(["canceled", 0]);
  });

  test.each([
    ["a backup to a full disk", save, 19, 10_000, "m1 is full"],
    ["a backup", save, 20, 300_000, "idle for 5 minutes"],
    ["a prune", prune, 19, 300_000, "idle for 5 minutes"],
  ])("if it is idle in %s", async (_, act, freeMib, afterMs, message) => {
    jest.useFakeTimers();
    const { restic, calls, disk, hanging } = start([{ hangsUntil: "SIGINT" }]);
    const result = act(restic).catch(String);
    await hanging;
    disk.freeMib = freeMib;
    spyOn(fs, "readFileSync").mockReturnValue(`1 (restic) S ${"0 ".repeat(50)}`);
    jest.advanceTimersByTime(afterMs - 1);
    expect(calls).toHaveLength(1);
    jest.advanceTimersByTime(1);
    expect(await result).toContain(message);
  });
});

describe("with a disk reserve of 100 MiB, and a margin of as much", () => {
  const options = { diskReserves: () => [{ directory: "/", bytes: 100 * mib, inodes: 0 }] };

  test.each([
    ["backup", "/disk", 200, save, "m1 has too little free space: "],
    ["backup", "s3:bucket", 125, save, "the node has too little free disk space for restic: "],
    ["restore", "s3:bucket", 150, restore, "the snapshot does not fit on the disk: "],
  ])("a %s with %s needs %d MiB", async (_, url, neededMib, act, message) => {
    const { restic, disk } = start([summary], { url }, options);
    disk.freeMib = neededMib + 1;
    await act(restic);
    disk.freeMib = neededMib - 1;
    await expect(act(restic)).rejects.toMatchObject({ reason: "Full", message: expect.stringContaining(message) });
  });

  test("a prune needs 125 MiB to repack", async () => {
    const { restic, disk, calls } = start([], {}, options);
    for (disk.freeMib of [126, 124]) await prune(restic);
    expect(calls).toEqual(["prune --quiet", "prune --quiet --max-repack-size=0"]);
  });

  test("a node under disk pressure can still be backed up elsewhere", async () => {
    const { restic, disk } = start([summary], { url: "s3:bucket" }, options);
    disk.freeMib = 99;
    expect((await save(restic)).snapshotId).toBe("abc");
  });

  test("a backup stops when the disk fills up", async () => {
    jest.useFakeTimers();
    const { restic, disk, hanging } = start([{ hangsUntil: "SIGINT" }], {}, options);
    const result = save(restic);
    await hanging;
    for (disk.freeMib of [201, 199]) jest.advanceTimersByTime(50);
    await expect(result).rejects.toMatchObject({ reason: "Full" });
  });
});

describe("the sandbox", () => {
  test.each<[string, string, (restic: OpenRepository) => Promise<unknown>]>([
    ["a backup", "/disk", save],
    ["a restore", "/disk", restore],
    ["a prune", "sftp:me@host:/m1", prune],
    ["a new password", "rclone:remote:m1", (restic) => restic.addPassword(btoa("new"))],
  ])("of %s with %s has only what that needs", async (_, url, act) => {
    const { restic, runs } = start([summary], { url }, { agentCommand: ["agent"] });
    spyOn(process, "getuid").mockReturnValue(0);
    await act(restic);
    const { command, cwd, files } = runs.at(-1)!;
    const { paths, ...sandbox }: Sandbox = JSON.parse(command[3]!);
    expect(command.slice(0, 3)).toEqual(["agent", "exec-child", String(process.pid)]);
    expect(sandbox).toEqual({ root: "WORK/sandbox", workingDirectory: cwd });
    const own = paths
      .slice(paths.findIndex(({ path }) => path === "WORK/restic"))
      .map(({ access, path }) => `${access} ${path}`);
    expect({ command: command.slice(4).join(" "), cwd, files, paths: own }).toMatchSnapshot();
  });

  test("needs root", async () => {
    const { restic, runs } = start([], {}, { agentCommand: ["agent"] });
    spyOn(process, "getuid").mockReturnValue(1000);
    await restic.check();
    expect(runs[0]!.command[3]).toBe("null");
  });

  test("inherits few variables", async () => {
    const { restic, runs } = start([], {}, { reachNode: () => Promise.reject(new Error("not on a node")) });
    await restic.check();
    expect(Object.keys(runs[0]!.env).join(" ")).toMatchSnapshot();
    expect(runs[0]!.env).toMatchObject({ PATH: process.env["PATH"], HOME: homedir(), RESTIC_PROGRESS_FPS: "1" });
  });
});

describe("a repository host", () => {
  const host = { nodeName: "m2", address: "192.0.2.2", port: 10_250, isBehindNat: false };
  const url = "rest:https://192.0.2.2:10250/repository/";
  const proxied = {
    NO_PROXY: "",
    HTTPS_PROXY: expect.stringContaining("@127.0.0.1:"),
    RESTIC_REPOSITORY: "rest:https://m2/repository/",
  };

  test.each<[object, boolean, object]>([
    [{}, false, { NO_PROXY: "*", RESTIC_REPOSITORY: url }],
    [{}, true, proxied],
    [{ address: "198.51.100.1" }, false, proxied],
    [{ port: 1 }, false, proxied],
    [{ socketPath: "/tunnel" }, false, proxied],
  ])("is verified, and proxied unless the route is direct: %j, NAT: %p", async (route, isBehindNat, env) => {
    const options = { nodeAuthorities: () => "PEM", reachNode: async () => ({ ...host, ...route }) };
    const { restic, runs } = start([], { url, isOnNode: true, repositoryHost: { ...host, isBehindNat } }, options);
    await restic.check();
    expect(runs).toMatchObject([{ env, files: ["RUN/caCertificate 100600 PEM", "RUN/password 100600 sesame"] }]);
  });

  test("without a route is named in the error", async () => {
    const { restic } = start(
      [],
      { url, repositoryHost: host },
      { reachNode: () => Promise.reject(new Error("no tunnel")) },
    );
    await expect(restic.check()).rejects.toThrow("m1 cannot be used: dial tcp m2: no tunnel");
  });
});
