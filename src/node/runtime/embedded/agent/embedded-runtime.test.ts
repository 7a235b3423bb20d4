/**
 * Tests guarantees specific to the embedded runtime: isolation, recovery and cleanup. The contract suite is in
 * test/conformance.
 */
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "bun:test";
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import {
  collectLog,
  containerConfig,
  containerStatus,
  RuntimeTestContext,
  collectProcessOutput,
  followLogUntil,
  type RuntimeHarness,
  until,
  untilExited,
} from "#test/conformance/runtime/contract.ts";
import {
  createEmbeddedHarness,
  type EmbeddedHarness,
  type EmbeddedHarnessOptions,
  testImage,
} from "#test/conformance/runtime/embedded-harness.ts";
import { mount, systemCallNumber, unmount } from "#lib/linux/io.ts";
import { MS } from "#lib/linux/index.ts";
import { containersSkipReason } from "#test/conformance/runtime/packages.ts";
import { type Runtime, RuntimeError } from "../../index.ts";
import { destroyEmbeddedRuntime } from "../../io.ts";
import { protectBinary, releaseBinary } from "./agent-binary.ts";
import { createCgroup, openCgroupProcs, removeCgroup, signalCgroup } from "../cgroup.ts";
import { defaultRunDirectory } from "./embedded-runtime.ts";
import { testDirectory } from "#test/support/test-directory.ts";
import { cannotRun, type SkipReason } from "#test/support/skip.ts";

const canRun = !cannotRun(containersSkipReason());

let embedded: EmbeddedHarness | undefined;
let harness: RuntimeHarness | undefined;

beforeAll(async () => {
  if (!canRun) return;
  embedded = await createEmbeddedHarness({ logSizeMax: 20_000, logFilesMax: 3 });
  const { runtime, directory } = embedded;
  harness = { runtime, directory, image: testImage, dispose: async () => undefined };
});

afterAll(() => embedded?.dispose());

/** Returns a runtime for one test. It is also removed when the test fails or runs out of time. */
async function createOwnHarness(options?: EmbeddedHarnessOptions): Promise<EmbeddedHarness> {
  const own = await createEmbeddedHarness(options);
  onTestFinished(() => own.dispose());
  return own;
}

function check(
  title: string,
  body: (context: RuntimeTestContext, embedded: EmbeddedHarness) => Promise<void>,
  skipReason?: SkipReason,
): void {
  test.skipIf(!canRun || cannotRun(skipReason))(title, async () => {
    const context = new RuntimeTestContext(harness!);
    try {
      await body(context, embedded!);
    } finally {
      await context.dispose();
    }
  });
}

async function execText(runtime: Runtime, containerId: string, script: string): Promise<string> {
  const session = await runtime.exec(containerId, { command: ["sh", "-c", script], tty: false, stdin: false });
  const { stdout, stderr } = await collectProcessOutput(session);
  return stdout + stderr;
}

async function startFailure(promise: Promise<unknown>): Promise<string> {
  const error = await promise.then(
    () => undefined,
    (reason: unknown) => reason,
  );
  expect(error).toBeInstanceOf(RuntimeError);
  expect((error as RuntimeError).type).toBe("StartFailed");
  return (error as RuntimeError).message;
}

describe("isolation", () => {
  check("no mount, process or file of the host is visible", async ({ output }, { directory }) => {
    const text = await output({ command: ["sh", "-c", "cat /proc/mounts; echo ---; ps -o pid,args; ls /"] });
    const [mounts = "", rest = ""] = text.split("---");
    const targets = mounts
      .trim()
      .split("\n")
      .map((line) => line.split(" ")[1]);
    const expected = /^\/($|proc|dev|sys|etc\/(resolv\.conf|hostname)$)/;
    expect(targets.filter((target) => !expected.test(target ?? ""))).toEqual([]);
    expect(rest).not.toContain("agent-entry");
    expect(rest).not.toContain(directory);
    // The shell and what it runs.
    expect(rest.match(/^ +\d+ /gm)?.length).toBeLessThanOrEqual(2);
  });

  check("host devices cannot be reached, even by creating a device node", async ({ harness, output }) => {
    const [major, minor] = hostDisk();
    const locations = ["/tmp/disk", "/dev/disk", "/dev/shm/disk", "/volume/disk"];
    const script = locations.map((path) => `mknod ${path} b ${major} ${minor} && head -c 1 ${path}`).join("; ");
    const source = join(harness.directory, "nodes");
    mkdirSync(source);
    const text = await output({
      command: ["sh", "-c", `${script}; ls /dev; echo fine > /dev/null && head -c 3 /dev/zero | wc -c`],
      mounts: [{ hostPath: source, containerPath: "/volume", readOnly: false, propagation: "private" }],
    });
    expect([...(text.match(/^head: .*: Permission denied$/gm) ?? [])]).toEqual(
      locations.map((path) => `head: ${path}: Permission denied`),
    );
    expect(text).toMatch(/^3$/m);
    expect(text).not.toMatch(/^(kmsg|mem|vda|sda)$/m);
  });

  check(
    "mounts follow the image's symlinks, even if the target is missing",
    async ({ output }, { runtime, directory }) => {
      const root = join(directory, "linked");
      const script = `cp -a ${directory}/busybox-root ${root} && mkdir ${root}/var && ln -s /run ${root}/var/run &&
      ln -s ../run/systemd/resolve/stub-resolv.conf ${root}/etc/resolv.conf && tar -cf ${root}.tar -C ${root} .`;
      expect(Bun.spawnSync(["sh", "-c", script]).exitCode).toBe(0);
      const image = "kubun.test/linked:latest";
      await runtime.images.import(`${root}.tar`, { reference: image, config: { Cmd: ["sh"] } });
      const source = join(directory, "token");
      writeFileSync(source, "secret\n");
      const text = await output({
        image,
        command: ["sh", "-c", "cat /var/run/secrets/token; grep -c . /etc/resolv.conf; readlink /etc/resolv.conf"],
        mounts: [{ hostPath: source, containerPath: "/var/run/secrets/token", readOnly: true, propagation: "private" }],
      });
      expect(text).toMatch(/^secret\n\d+\n\.\.\/run\/systemd\/resolve\/stub-resolv.conf\n$/);
    },
  );

  check("an assigned device is usable by the container's user", async ({ output }) => {
    const text = await output({
      command: [
        "sh",
        "-c",
        "head -c 3 /dev/mine | wc -c; echo x > /dev/board/0 && ls -ln /dev/board/0; ls -ln /dev/mine",
      ],
      devices: [
        { hostPath: "/dev/zero", containerPath: "/dev/mine" },
        { hostPath: "/dev/null", containerPath: "/dev/board/0", mode: 0o620, uid: 7, gid: 8 },
      ],
      security: { runAsUser: 7, runAsGroup: 9 },
    });
    expect(text).toMatch(/^3\ncrw--w---- +1 7 +8 .*\ncrw-rw-rw- +1 7 +9 /);
  });

  check(
    "a device can have a path outside of /dev, where the container's own device nodes remain unusable",
    async ({ output }) => {
      const text = await output({
        command: [
          "sh",
          "-c",
          "head -c 3 /opt/disks/0 | wc -c; mknod /opt/disks/1 c 1 5; head -c 3 /opt/disks/1 2>&- | wc -c",
        ],
        devices: [{ hostPath: "/dev/zero", containerPath: "/opt/disks/0" }],
      });
      expect(text).toBe("3\n0\n");
    },
  );

  check("host hooks prepare a container's files before it starts", async ({ harness, output, run }) => {
    const source = join(harness.directory, "given");
    mkdirSync(source);
    writeFileSync(join(source, "library"), "");
    const hook = (script: string) => ({ path: "/bin/sh", args: ["sh", "-c", script], env: [`HOST=${source}`] });
    const find = 'root=$(sed "s/.*\\"bundle\\":\\"\\([^\\"]*\\).*/\\1/")/root';
    const text = await output({
      command: ["sh", "-c", "cat /etc/found; ls /proc/self/exe"],
      mounts: [{ hostPath: source, containerPath: "/given", readOnly: true, propagation: "private" }],
      // Both sides are there: the host's files, and the container's with its mounts.
      hooks: [
        hook(`${find}; (ls $HOST; ls $root/given) > $root/etc/found`),
        hook(`${find}; echo second >> $root/etc/found`),
      ],
    });
    expect(text).toBe("library\nlibrary\nsecond\n/proc/self/exe\n");
    const failing = run({ name: "failing", command: ["true"], hooks: [hook("echo no such device >&2; exit 3")] });
    expect(await startFailure(failing)).toBe("hook /bin/sh failed with code 3: no such device");
  });

  check("masked paths are empty, read-only paths reject writes", async ({ output }) => {
    const script = "cat /proc/keys /proc/timer_list | wc -c; ls /proc/acpi | wc -l; echo 1 > /proc/sys/kernel/panic";
    const text = await output({ command: ["sh", "-c", script] });
    expect(text).toMatch(/^0\n0\n.*Read-only file system/);
  });

  check("mount and new namespaces are denied, unless the capability was given", async ({ output }) => {
    const script = "mount -t tmpfs none /tmp; unshare -m true; unshare -r true; nsenter -t 1 -u true";
    const denied = await output({ name: "plain", command: ["sh", "-c", script] });
    expect(denied.match(/Operation not permitted|permission denied/gi)?.length).toBe(4);
    const allowed = await output({
      name: "admin",
      command: ["sh", "-c", "mount -t tmpfs none /tmp && echo mounted"],
      security: { addCapabilities: ["SYS_ADMIN"] },
    });
    expect(allowed).toBe("mounted\n");
  });

  check("SYS_ADMIN gives no access to the devices of the node", async ({ output }) => {
    const script = `mount -t tmpfs none /tmp; mknod /tmp/zero c 1 5; mknod /tmp/kmsg c 1 11
      head -c1 /tmp/kmsg 2>&1; head -c1 /dev/zero | wc -c`;
    const security = { addCapabilities: ["SYS_ADMIN", "SYSLOG"] };
    const text = await output({ command: ["sh", "-c", script], security });
    expect(text).toMatch(/kmsg: Operation not permitted\n1\n$/);
  });

  check("the working directory cannot escape through a leaked descriptor", async ({ harness, runtime, sandbox }) => {
    const { id } = await sandbox();
    for (let fd = 3; fd < 24; fd++) {
      const config = containerConfig(harness, `fd${fd}`, { command: ["pwd"], workingDirectory: `/proc/self/fd/${fd}` });
      const containerId = await runtime.createContainer(id, config);
      expect(await startFailure(runtime.startContainer(containerId))).toMatch(
        /chdir to cwd \("\/proc\/self\/fd\/\d+"\)/,
      );
    }
  });

  check("a command that is missing exits with 127, one that cannot be executed with 126", async ({ sandbox }, it) => {
    const { id } = await sandbox();
    const exitCodes: Record<string, number> = {};
    for (const command of ["missing", "/missing", "/etc/passwd", "/etc"]) {
      const name = `c${Object.keys(exitCodes).length}`;
      const containerId = await it.runtime.createContainer(id, containerConfig(harness!, name, { command: [command] }));
      await startFailure(it.runtime.startContainer(containerId));
      const status = (await it.runtime.listContainers()).find((each) => each.id === containerId)!;
      exitCodes[command] = status.state === "exited" ? status.exitCode : -1;
    }
    expect(exitCodes).toEqual({ missing: 127, "/missing": 127, "/etc/passwd": 126, "/etc": 126 });
  });

  check("a process inherits only stdin, stdout and stderr", async ({ output }) => {
    expect((await output({ command: ["ls", "/proc/self/fd"] })).trim().split("\n")).toEqual(["0", "1", "2", "3"]);
  });

  check("image symlinks cannot redirect a mount to the host", async ({ run, runtime }, { directory, runtime: own }) => {
    const target = join(directory, "victim");
    mkdirSync(target);
    const root = join(directory, "linked");
    const base = readdirSync(join(directory, "images/layers")).find((name) => /^\d+$/.test(name))!;
    Bun.spawnSync([
      "sh",
      "-ec",
      `cp -a ${directory}/images/layers/${base} ${root}; rm -r ${root}/tmp; ln -s ${target} ${root}/tmp;
      rm -rf ${root}/srv; ln -s ../../../../../../..${target} ${root}/srv; tar -cf ${root}.tar -C ${root} .`,
    ]);
    await own.images.import(`${root}.tar`, { reference: "kubun.test/linked:1" });
    const source = join(directory, "linked-source");
    mkdirSync(source);
    writeFileSync(join(source, "mine"), "");
    const mountAt = (containerPath: string) =>
      ({ hostPath: source, containerPath, readOnly: false, propagation: "private" }) as const;
    const attempt = run({
      image: "kubun.test/linked:1",
      command: ["sh", "-c", "touch /tmp/x /srv/y; sleep 1000"],
      mounts: [mountAt("/tmp/sub"), mountAt("/srv/sub")],
    });
    await attempt.catch(() => undefined);
    expect(readdirSync(target)).toEqual([]);
    expect((await runtime.listContainers()).length).toBeGreaterThan(0);
  });

  check(
    "with shareProcessNamespace, other containers' processes are visible, but PID 1 cannot be inspected",
    async ({ sandbox, run, runtime }) => {
      const { id } = await sandbox({ shareProcessNamespace: true });
      await run({ name: "other", command: ["sleep", "4321"] }, id);
      const { containerId } = await run({ name: "main" }, id);
      expect(await execText(runtime, containerId, "ps -o args")).toContain("sleep 4321");
      const script = "cat /proc/1/exe; cat /proc/1/environ; cat /proc/1/maps; ls /proc/1/root/; readlink /proc/1/exe";
      const text = await execText(runtime, containerId, script);
      expect(text.match(/Permission denied/g)?.length).toBe(4);
      // Orphans are reaped by process 1.
      await execText(runtime, containerId, "sh -c 'sleep 0.01 &'");
      const reaped =
        "until [ $(grep -l '^State:.*zombie' /proc/[0-9]*/status 2>/dev/null | wc -l) = 0 ]; do sleep 0.02; done";
      await execText(runtime, containerId, reaped);
      // A container's exit affects only itself, and kills all of its processes.
      const { containerId: forking } = await run({ name: "forking", command: ["sh", "-c", "sleep 777 & sleep 1"] }, id);
      await runtime.stopContainer(forking, 0);
      expect(await execText(runtime, containerId, "ps -o args")).not.toContain("sleep 777");
    },
  );

  test.skipIf(!canRun)("the protected binary is read-only, and is refreshed after an upgrade", () => {
    const echo = Bun.which("echo")!;
    const directory = testDirectory("/var/tmp");
    try {
      const binary = join(directory, "binary");
      const copy = () => Bun.spawnSync(["sh", "-ec", `cp ${echo} ${binary}.new; mv ${binary}.new ${binary}`]);
      copy();
      const [target = "", ...rest] = protectBinary([binary, "x"], directory);
      expect(rest).toEqual(["x"]);
      expect(Bun.spawnSync([target, "runs"]).stdout.toString()).toBe("runs\n");
      expect(() => writeFileSync(target, "overwritten")).toThrow("EROFS");
      expect(protectBinary([binary], directory)).toEqual([target]);
      copy();
      protectBinary([binary], directory);
      expect(Bun.spawnSync(["stat", "-c", "%i", target, binary]).stdout.toString()).toMatch(/^(\d+)\n\1\n$/);
      expect(mountsBelow(directory)).toEqual([target]);
    } finally {
      releaseBinary(directory);
    }
  });

  check("privileged mode grants host devices, all available capabilities and a writable /sys", async ({ output }) => {
    const script =
      "grep CapEff /proc/self/status; ls -d /dev/kmsg; grep ' /sys ' /proc/mounts; mount -t tmpfs x /mnt 2>&1 || mkdir /mnt";
    const text = await output({
      command: ["sh", "-c", script],
      security: { privileged: true, maskedPaths: [], readonlyPaths: [] },
    });
    const own = /^CapEff:\s*(\w+)/m.exec(readFileSync("/proc/self/status", "utf8"))![1]!;
    expect(text).toContain(own);
    expect(text).toMatch(/ \/sys sysfs rw/);
  });

  check("the host's network, PID and IPC namespaces are shared on request", async ({ sandbox, run, runtime }) => {
    const { id } = await sandbox({ hostNetwork: true, hostPid: true, hostIpc: true });
    const { containerId } = await run({ command: ["sleep", "1000"] }, id);
    const text = await execText(runtime, containerId, "for n in net ipc uts pid; do readlink /proc/self/ns/$n; done");
    const own = ["net", "ipc", "uts", "pid"].map((kind) =>
      Bun.spawnSync(["readlink", `/proc/self/ns/${kind}`]).stdout.toString(),
    );
    expect(text).toBe(own.join(""));
    expect((await runtime.listSandboxes()).find((entry) => entry.id === id)?.ips).toEqual([]);
    await runtime.stopContainer(containerId, 0);
    expect((await containerStatus(runtime, containerId)).exitCode).toBe(137);
  });
});

describe("a sandbox with a user namespace", () => {
  const firstId = (runtime: Runtime, containerId: string) =>
    execText(runtime, containerId, "cat /proc/1/uid_map /proc/1/gid_map | tr -s ' '");

  check("root maps to an unprivileged host user, and owns image and volume files", async (context) => {
    const { harness, runtime, sandbox, run } = context;
    const hostPath = join(harness.directory, "owned");
    mkdirSync(hostPath);
    writeFileSync(join(hostPath, "old"), "fine\n");
    const { id } = await sandbox({ hostUsers: false });
    const mounts = [{ hostPath, containerPath: "/volume", readOnly: false, propagation: "private" as const }];
    const { containerId } = await run({ command: ["sleep", "1000"], mounts }, id);
    const script = `id -u; stat -c %u /bin /volume/old /proc/1; cat /volume/old; touch /volume/new /new; stat -c %u /new
      mknod /tmp/disk b 8 0 2>&1; echo fine > /dev/null; head -c 2 /dev/zero | wc -c
      ping -c 1 127.0.0.1 | grep -c "1 packets received"`;
    const lines = (await execText(runtime, containerId, script)).trim().split("\n");
    expect<string[]>(lines).toEqual([..."0000", "fine", "0", "mknod: /tmp/disk: Operation not permitted", "2", "1"]);
    expect(statSync(join(hostPath, "new")).uid).toBe(0);
    expect(await firstId(runtime, containerId)).toMatch(/^( 0 1[89]\d{8} 65536\n){2}$/);
  });

  check("has no privileges outside its user namespace", async ({ runtime, sandbox, run }) => {
    const { id } = await sandbox({ hostUsers: false });
    const security = { addCapabilities: ["SYS_ADMIN", "SYS_TIME", "SYS_MODULE", "DAC_READ_SEARCH"] };
    const { containerId } = await run({ command: ["sleep", "1000"], security }, id);
    const script = `mount -t tmpfs none /tmp && echo mounted; date -s "$(date '+%Y-%m-%d %H:%M:%S')" 2>&1 | head -n 1
      umount /proc/sys; (echo 1 > /proc/sys/kernel/panic) 2>&1`;
    expect((await execText(runtime, containerId, script)).trim().split("\n")).toEqual([
      "mounted",
      "date: can't set date: Operation not permitted",
      "sh: can't create /proc/sys/kernel/panic: Permission denied",
    ]);
  });

  check("two sandboxes share no host UID; exec runs as the container's user, with a terminal", async (context) => {
    const { runtime, sandbox, run } = context;
    const ids = await Promise.all(
      [0, 1].map(async () => {
        const { id } = await sandbox({ hostUsers: false });
        const { containerId } = await run({ command: ["sleep", "1000"], security: { runAsUser: 1000 } }, id);
        const command = ["sh", "-c", "id -u; echo > $(tty) && stat -c %u $(tty)"];
        const session = await runtime.exec(containerId, { command, tty: true, stdin: false });
        expect((await collectProcessOutput(session)).stdout).toMatch(/^1000\s+1000\s+$/);
        return firstId(runtime, containerId);
      }),
    );
    expect(ids[0]).not.toBe(ids[1]);
  });

  check("its containers can share a PID namespace", async ({ runtime, sandbox, run }) => {
    const { id } = await sandbox({ hostUsers: false, shareProcessNamespace: true });
    const { containerId: other } = await run({ command: ["sleep", "1001"], name: "other" }, id);
    const { containerId } = await run({ command: ["sleep", "1002"] }, id);
    const text = await execText(runtime, containerId, "ps -o pid,user,args; kill -9 2");
    expect(text).toMatch(/^ +1 65535 +\/pause\n +2 root +sleep 1001\n +3 root +sleep 1002$/m);
    expect((await untilExited(runtime, other)).exitCode).toBe(137);
  });
});

describe("resources", () => {
  check("cgroup limits are applied and visible inside the container", async ({ output }) => {
    const text = await output({
      command: [
        "sh",
        "-c",
        "cat /sys/fs/cgroup/memory/memory.limit_in_bytes /sys/fs/cgroup/memory.max 2>/dev/null; for i in 1 2 3 4 5 6 7 8; do sleep 5 & done; echo forked; ulimit -c",
      ],
      resources: {
        cpuShares: 256,
        cpuQuotaUs: 50_000,
        cpuPeriodUs: 100_000,
        memoryLimitBytes: 32 << 20,
        oomScoreAdj: 500,
        pidsLimit: 4,
      },
    });
    expect(text).toContain(String(32 << 20));
    expect(text).toMatch(/can't fork/);
  });

  check(
    "the host root user's kernel keyring cannot be read",
    async ({ output }) => {
      const keyctl = systemCallNumber("keyctl");
      const addKey = keyctl - 2;
      const names = '$type = "user"; $name = "kubun-test"; $text = "hidden!"';
      const perl = (script: string) => ["perl", "-e", `${names}; ${script}`];
      const add = `$value = "hunter2"; exit(syscall(${addKey}, $type, $name, $value, 7, -4) < 0)`;
      expect(Bun.spawnSync(perl(add)).exitCode).toBe(0);
      const read = `$id = syscall(${keyctl}, 10, -4, $type, $name, 0); syscall(${keyctl}, 11, $id, $text, 7); print $text`;
      expect(Bun.spawnSync(perl(read)).stdout.toString()).toBe("hunter2");
      const text = await output({
        command: perl(read),
        mounts: ["/usr", "/lib", "/lib64"].map((path) => ({
          hostPath: path,
          containerPath: path,
          readOnly: true,
          propagation: "private" as const,
        })),
        security: { seccomp: "unconfined" },
      });
      expect(text.trim()).toBe("hidden!");
      const revoke = `syscall(${keyctl}, 3, syscall(${keyctl}, 10, -4, $type, $name, 0))`;
      Bun.spawnSync(perl(revoke));
    },
    !existsSync("/proc/keys") && "this kernel has no keyrings",
  );

  check("oom_score_adj, the open file limit and the umask are set", async ({ output }) => {
    const text = await output({ command: ["sh", "-c", "cat /proc/self/oom_score_adj; umask; ulimit -c"] });
    expect(text).toBe("1000\n0022\n0\n");
  });

  check("sysctls apply per sandbox, and an invalid sysctl is rejected", async ({ sandbox, run, runtime }) => {
    const { id } = await sandbox({ sysctls: { "net.ipv4.ip_default_ttl": "77", "kernel.shm_rmid_forced": "1" } });
    const { containerId } = await run({}, id);
    const script =
      "cat /proc/sys/net/ipv4/ip_default_ttl /proc/sys/kernel/shm_rmid_forced /proc/sys/net/ipv4/ip_unprivileged_port_start";
    expect(await execText(runtime, containerId, script)).toBe("77\n1\n0\n");
    expect(readFileSync("/proc/sys/net/ipv4/ip_default_ttl", "utf8").trim()).not.toBe("77");
    const before = (await runtime.listSandboxes()).length;
    await expect(sandbox({ sysctls: { "net.nosuch": "1" }, podUid: "bad-sysctl" })).rejects.toThrow(
      "sysctl net.nosuch=1",
    );
    await until(runtime, async () => ((await runtime.listSandboxes()).length === before ? true : undefined));
  });

  check("new host mounts are visible with HostToContainer propagation", async ({ run, runtime, harness }) => {
    const source = join(harness.directory, "propagated");
    mkdirSync(source);
    mount({ source: "none", target: source, type: "tmpfs" });
    mount({ source: "none", target: source, flags: MS.SHARED });
    try {
      mkdirSync(join(source, "private"));
      const shared = { hostPath: source, readOnly: false } as const;
      const { containerId } = await run({
        mounts: [
          { ...shared, containerPath: "/slave", propagation: "hostToContainer" },
          { ...shared, containerPath: "/private", propagation: "private" },
          { ...shared, containerPath: "/both", propagation: "bidirectional" },
        ],
      });
      mkdirSync(join(source, "later"));
      mount({ source: "none", target: join(source, "later"), type: "tmpfs" });
      writeFileSync(join(source, "later/file"), "");
      expect(await execText(runtime, containerId, "ls /slave/later /both/later; ls /private/later")).toMatch(
        /^\/both\/later:\nfile\n\n\/slave\/later:\nfile\n$|^\/slave\/later:\nfile\n\n\/both\/later:\nfile\n$/,
      );
    } finally {
      unmount(join(source, "later"));
      unmount(source);
    }
  });

  check("a container log is rotated by size, and read across rotated files", async ({ run, runtime, config }) => {
    const { id, containerId } = await run({
      command: ["sh", "-c", "i=0; while [ $i -lt 600 ]; do echo line $i; i=$((i+1)); done"],
    });
    const followed: string[] = [];
    for await (const record of runtime.readLog(containerId, { follow: true }))
      followed.push(Buffer.from(record.content).toString());
    expect(followed.at(-1)).toBe("line 599");
    const files = readdirSync(join(config(id).logDirectory, "main")).sort();
    expect(files).toEqual(["0.log", "0.log.1"]);
    const all = (await collectLog(runtime.readLog(containerId, { follow: false }))).trim().split("\n");
    expect<string[]>(all).toEqual(Array.from({ length: 600 }, (_, index) => `line ${index}`));
    const tail = (await collectLog(runtime.readLog(containerId, { follow: false, tailLines: 500 }))).trim().split("\n");
    expect<string[]>(tail).toEqual(all.slice(100));
  });
});

describe("the image built from the kubun binary", () => {
  check("runs with its shared libraries, and is built only once", async ({ run, runtime }, { runtime: own }) => {
    const id = await own.images.buildSelf({ binary: process.execPath });
    expect(await own.images.buildSelf({ binary: process.execPath })).toBe(id);
    expect(await own.images.status("kubun.local/agent:latest")).toMatchObject({ id, user: "" });
    const { containerId } = await run({ image: "kubun.local/agent:latest", command: [], args: ["--version"] });
    expect(await collectLog(runtime.readLog(containerId, { follow: true }))).toBe(`${Bun.version}\n`);
    const lookup = await run({
      name: "lookup",
      image: "kubun.local/agent:latest",
      command: ["agent", "-e", "console.log(process.getuid(), (await import('node:os')).hostname())"],
    });
    expect(await collectLog(runtime.readLog(lookup.containerId, { follow: true }))).toMatch(/^0 pod-\d+\n$/);
  });
});

describe("recovery", () => {
  check("a container exit while the agent is down is reported on restart", async ({ run }, { another }) => {
    const { containerId } = await run({ command: ["sh", "-c", "read x; exit 21"], stdin: true });
    const first = another();
    await first.start();
    const session = await first.attach(containerId, { stdin: true, tty: false });
    await session.writeStdin(Buffer.from("\n"));
    await first.close();
    const second = another();
    await second.start();
    expect(await untilExited(second, containerId)).toMatchObject({ exitCode: 21, reason: "Error" });
  });

  test.skipIf(!canRun)("partially created sandboxes and containers are cleaned up at the next start", async () => {
    const own = await createOwnHarness();
    const { directory } = own;
    const { id } = await new RuntimeTestContext({ ...own, image: testImage }).sandbox();
    const pid = pausePid(id);
    await own.runtime.close();
    const record = join(directory, "sandboxes", id, "sandbox.json");
    // The record looks as if the agent had died before it could say that the sandbox was ready.
    writeFileSync(record, JSON.stringify({ ...JSON.parse(readFileSync(record, "utf8")), ready: false }));
    mkdirSync(join(directory, "containers", "half-made"));
    const next = own.another();
    await next.start();
    expect(await next.listSandboxes()).toEqual([]);
    expect(readdirSync(join(directory, "containers"))).toEqual([]);
    expect(readdirSync(join(directory, "sandboxes"))).toEqual([]);
    expect(existsSync(`/proc/${pid}/exe`)).toBe(false);
  });

  test.skipIf(!canRun)("a full disk stops no container, and their states stay accurate", async () => {
    const own = await createOwnHarness({ diskBytes: 48 * 1024 * 1024 });
    const context = new RuntimeTestContext({ ...own, image: testImage });
    const { runtime, directory } = own;
    const ballast = join(directory, "ballast");
    const { id } = await context.sandbox();
    const start = async (name: string, script: string) =>
      (await context.run({ name, command: ["sh", "-c", script], stdin: true, logPath: `${name}.log` }, id)).containerId;
    const ends = await start("ends", "read line; exit 3");
    // It writes only when it is asked to. Endless output would fill the disk again as soon as the ballast is gone.
    const talks = await start("talks", "while read line; do yes | head -n 2000; echo done; done");
    expect(() => writeFileSync(ballast, new Uint8Array(64 * 1024 * 1024))).toThrow("ENOSPC");
    // An attached client receives output even if the log is full, so we know when these lines have been dropped.
    const dialogue = await runtime.attach(talks, { stdin: true, tty: false });
    await dialogue.writeStdin(new TextEncoder().encode("first\n"));
    let answer = "";
    for await (const chunk of dialogue.stdout.values({ preventCancel: true })) {
      answer += Buffer.from(chunk).toString();
      if (answer.endsWith("done\n")) break;
    }
    const session = await runtime.attach(ends, { stdin: true, tty: false });
    await session.writeStdin(new TextEncoder().encode("now\n"));
    expect(await untilExited(runtime, ends)).toMatchObject({ exitCode: 3, reason: "Error" });
    expect((await containerStatus(runtime, talks)).state).toBe("running");
    expect(await execText(runtime, talks, "echo here")).toBe("here\n");
    rmSync(ballast);
    await dialogue.writeStdin(new TextEncoder().encode("second\n"));
    await followLogUntil(runtime, talks, (log) => log.includes("lines are missing here: the disk was full"));
    dialogue.close();
    expect(() => writeFileSync(ballast, new Uint8Array(64 * 1024 * 1024))).toThrow("ENOSPC");
    await runtime.stopSandbox(id);
    expect(await containerStatus(runtime, talks)).toMatchObject({ state: "exited", exitCode: 137, reason: "Error" });
    expect(await containerStatus(runtime, ends)).toMatchObject({ exitCode: 3, reason: "Error" });
    await runtime.removeSandbox(id);
    expect(await runtime.listSandboxes()).toEqual([]);
  });

  test.skipIf(!canRun)("destroying leaves no process, mount, cgroup or file", async () => {
    const own = await createOwnHarness();
    const context = new RuntimeTestContext({ ...own, image: testImage });
    const { containerId } = await context.run({ command: ["sleep", "54321"] });
    await context.run({ command: ["sleep", "54321"] });
    const shared = await context.sandbox({ shareProcessNamespace: true });
    await context.run({ command: ["sleep", "54321"] }, shared.id);
    expect((await containerStatus(own.runtime, containerId)).state).toBe("running");
    await own.runtime.close();
    await destroyEmbeddedRuntime(own.directory);
    expect(Bun.spawnSync(["pgrep", "-f", own.directory]).stdout.toString()).toBe("");
    expect(Bun.spawnSync(["pgrep", "-f", "sleep 54321"]).stdout.toString()).toBe("");
    expect(mountsBelow(own.directory)).toEqual([]);
    expect(mountsBelow(defaultRunDirectory(own.directory))).toEqual([]);
    expect(existsSync(defaultRunDirectory(own.directory))).toBe(false);
    expect(
      readdirSync("/sys/fs/cgroup").filter((name) => existsSync(join("/sys/fs/cgroup", name, own.cgroupRoot))),
    ).toEqual([]);
  });

  test.skipIf(
    !canRun ||
      cannotRun(!existsSync("/sys/fs/cgroup/unified/cgroup.procs") && "this machine has no /sys/fs/cgroup/unified"),
  )("a cgroup v2 group can be joined, signaled and removed", async () => {
    const layout = { version: 2, mounts: { unified: "/sys/fs/cgroup/unified" } } as const;
    const path = `kubun-test-${process.pid}/pod/container`;
    createCgroup(layout, path);
    const [fd = -1] = openCgroupProcs(layout, path);
    const child = Bun.spawn(["sleep", "1000"]);
    writeFileSync(fd, String(child.pid));
    expect(readFileSync(`/proc/${child.pid}/cgroup`, "utf8")).toContain(`0::/${path}`);
    expect(removeCgroup(layout, path)).toBe(false);
    expect(signalCgroup(layout, path, 9)).toBe(1);
    await child.exited;
    for (const part of [path, `kubun-test-${process.pid}/pod`, `kubun-test-${process.pid}`]) {
      expect(removeCgroup(layout, part)).toBe(true);
    }
  });
});

function pausePid(sandboxId: string): number {
  const found = Bun.spawnSync(["pgrep", "-f", `^/pause .*/sandboxes/${sandboxId}$`])
    .stdout.toString()
    .trim();
  expect(found).toMatch(/^\d+$/);
  return Number(found);
}

function mountsBelow(directory: string): string[] {
  const mounts = readFileSync("/proc/self/mounts", "utf8").split("\n");
  return mounts.map((line) => line.split(" ")[1] ?? "").filter((target) => target.startsWith(directory));
}

/** Major and minor number of some block device of the host. */
function hostDisk(): readonly [string, string] {
  const [, major = "7", minor = "0"] = /^\s*(\d+)\s+(\d+)\s+\d+/m.exec(readFileSync("/proc/partitions", "utf8")) ?? [];
  return [major, minor];
}
