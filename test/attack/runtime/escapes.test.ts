/**
 * Runs published container escapes, and variants of them, against the embedded runtime. Each attack targets its own
 * marker: a directory on the host, or `kernel.domainname`, which belongs to the pod's UTS namespace. Attacks that need
 * AppArmor or an old cgroup hierarchy are in test/vm/node.test.ts.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import * as fs from "node:fs";
import { join } from "node:path";
import { POLLIN } from "#lib/linux/index.ts";
import { Arena, systemCall } from "#lib/linux/io.ts";
import { fileEntry, type NewTarEntry, writeTar } from "#lib/tar/index.ts";
import type { Mount, RuntimeError, SandboxConfig } from "#node/runtime/index.ts";
import { mustRun } from "#scripts/run.ts";
import {
  collectLog,
  type ContainerOverrides,
  containerConfig,
  RuntimeTestContext,
  collectProcessOutput,
  expectRuntimeError,
} from "../../conformance/runtime/contract.ts";
import { createEmbeddedHarness, type EmbeddedHarness, testImage } from "../../conformance/runtime/embedded-harness.ts";
import { containersSkipReason } from "../../conformance/runtime/packages.ts";
import { processes } from "../../e2e/node-inspection.ts";
import { eventually } from "../../support/eventually.ts";
import { cannotRun } from "../../support/skip.ts";

const canRun = !cannotRun(containersSkipReason());
let embedded: EmbeddedHarness;
let count = 0;

beforeAll(async () => {
  if (canRun) embedded = await createEmbeddedHarness();
});
afterAll(() => (canRun ? embedded.dispose() : undefined));

function attack(title: string, body: (context: RuntimeTestContext) => Promise<void>): void {
  test.skipIf(!canRun)(title, async () => {
    const { runtime, directory } = embedded;
    const context = new RuntimeTestContext({ runtime, directory, image: testImage, dispose: async () => undefined });
    try {
      await body(context);
    } finally {
      await context.dispose();
    }
  });
}

/** Creates a directory on the host, and runs `script` in it. */
async function hostDirectory(script = ""): Promise<string> {
  const path = fs.mkdtempSync(join(embedded.directory, "host-"));
  fs.chmodSync(path, 0o777);
  await mustRun(["sh", "-ec", script], { cwd: path });
  return path;
}

/** Creates a busybox image modified by `script`, and returns its name. */
async function imageOf(script: string, config: object = {}): Promise<string> {
  const root = await hostDirectory(`cp -a ${embedded.directory}/busybox-root/. .; ${script}; tar -cf "$PWD.tar" .`);
  const reference = `kubun.test/hostile:${++count}`;
  await embedded.runtime.images.import(`${root}.tar`, { reference, config });
  return reference;
}

const volume = (hostPath: string, containerPath: string): Mount => ({
  hostPath,
  containerPath,
  readOnly: false,
  propagation: "private",
});
const shell = (script: string) => ["sh", "-c", script];

/** Returns the container's output, or `refused: <why>`. */
async function outcomeOf(
  { run, runtime }: RuntimeTestContext,
  change: ContainerOverrides,
  sandboxId?: string,
): Promise<string> {
  try {
    const { containerId } = await run({ name: `c${++count}`, ...change }, sandboxId);
    return await collectLog(runtime.readLog(containerId, { follow: true }));
  } catch (error) {
    return `refused: ${(error as RuntimeError).message}`;
  }
}

/** Prints `protected` unless a procfs in the container has a writable sysctl or a readable masked file. */
const checkProtections = shell(`
  for proc in /proc /real; do
    (echo marker >$proc/sys/kernel/domainname) 2>&- && echo "$proc/sys is writable"
    [ -z "$(head -c 1 $proc/timer_list 2>&-)" ] || echo "$proc/timer_list is readable"
  done
  [ -z "$(ls /sys/firmware 2>&-)" ] || echo "/sys/firmware is readable"
  echo protected`);

/**
 * Starts containers while another container in the pod keeps swapping the directory `x` in the volume `shared` with a
 * symlink to `target`. Returns their outcomes.
 */
async function race(
  context: RuntimeTestContext,
  options: { shared: string; target: string; victim: ContainerOverrides; sandbox?: Partial<SandboxConfig> },
): Promise<readonly string[]> {
  const { shared, target, victim } = options;
  const swap = `cd /v; mkdir x; ln -s ${target} y
    for round in $(seq 100000); do mv -T x a; mv -T y x; echo >>swaps; mv -T x y; mv -T a x; done 2>&-`;
  const { id } = await context.sandbox(options.sandbox);
  await context.run({ name: "swapper", command: shell(swap), mounts: [volume(shared, "/v")] }, id);
  const swaps = () => fs.statSync(join(shared, "swaps"), { throwIfNoEntry: false })?.size ?? 0;
  const outcomes: string[] = [];
  for (let round = 0; round < 15; round++) {
    const before = swaps();
    outcomes.push(await outcomeOf(context, victim, id));
    await eventually("the attacker is still swapping", async () => swaps() > before);
  }
  return outcomes;
}

attack("the check of the protections notices when they are missing", async (context) => {
  const security = { maskedPaths: [], readonlyPaths: [] };
  expect(await outcomeOf(context, { command: checkProtections, security })).toContain("/proc/sys is writable");
  expect(await outcomeOf(context, { command: checkProtections })).toBe("protected\n");
});

describe("a symlink at a mount point of the kernel (runc CVE-2023-27561, CVE-2023-28642)", () => {
  for (const name of ["proc", "sys", "dev"]) {
    attack(`an image whose /${name} leads through a volume is refused`, async (context) => {
      const image = await imageOf(`mkdir real v; ln -s /v/l ${name}; ln -s /real v/l`);
      const mounts = [volume(await hostDirectory(), "/v")];
      expect(await outcomeOf(context, { image, mounts, command: checkProtections })).toStartWith(
        `refused: /${name} in the image must be a directory`,
      );
    });

    attack(`a symlink at /${name} that the check of the image missed stops the start`, async (context) => {
      const { runtime, harness, sandbox } = context;
      const id = await runtime.createContainer((await sandbox()).id, containerConfig(harness, "main"));
      fs.symlinkSync("/tmp", join(embedded.directory, "containers", id, "upper", name));
      const { message } = await expectRuntimeError(runtime.startContainer(id));
      expect(message).toEndWith(`on /${name}: too many levels of symbolic links`);
    });
  }
});

describe("a volume in /proc (runc CVE-2019-16884, CVE-2019-19921, CVE-2025-52881)", () => {
  for (const path of ["/proc", "/proc/sys", "/proc/acpi", "/proc/self/attr"]) {
    attack(`a volume at ${path} is refused`, async (context) => {
      const mounts = [volume(await hostDirectory(), path)];
      expect(await outcomeOf(context, { mounts, command: checkProtections })).toStartWith("refused: ");
    });
  }

  attack("a volume that a symlink in another volume sends there is refused", async (context) => {
    const mounts = [volume(await hostDirectory("ln -s /proc/sys x"), "/v"), volume(await hostDirectory(), "/v/x")];
    expect(await outcomeOf(context, { mounts, command: checkProtections })).toBe(
      "refused: unsafe mounts: a volume cannot be mounted at /proc/sys, because that is inside /proc",
    );
  });

  for (const [source, target] of [
    ["/sys", "/sys/firmware"],
    ["/sys", "/sys"],
    ["/proc", "/proc"],
  ] as const) {
    attack(`the node's ${source} is refused if a symlink in a volume sends it to ${target}`, async (context) => {
      const mounts = [volume(await hostDirectory(`ln -s ${target} x`), "/v"), volume(source, "/v/x")];
      expect(await outcomeOf(context, { mounts, command: ["true"] })).toStartWith(
        `refused: unsafe mounts: a volume covers the protection of ${source}/`,
      );
    });
  }

  attack("a volume that a symlink sends to / is refused", async (context) => {
    const mounts = [volume(await hostDirectory("ln -s / x"), "/v"), volume(await hostDirectory(), "/v/x")];
    expect(await outcomeOf(context, { mounts, command: checkProtections })).toContain("cannot be mounted at /");
  });

  attack("a symlink that appears during the start leaves the protections in place", async (context) => {
    const shared = await hostDirectory();
    const mounts = [volume(shared, "/v"), volume(await hostDirectory("mkdir kernel"), "/v/x")];
    const outcomes = await race(context, {
      shared,
      target: "/proc/sys",
      victim: { mounts, command: checkProtections },
    });
    expect(outcomes.filter((each) => each !== "protected\n" && !each.startsWith("refused: "))).toEqual([]);
  });

  attack("a VOLUME of the image is left out", async (context) => {
    const image = await imageOf("mkdir -p proc/self/attr; touch proc/self/attr/exec", { Volumes: { "/proc": {} } });
    expect(await outcomeOf(context, { image, command: shell("stat -f -c %T /proc/self/attr") })).toBe("proc\n");
  });

  attack("a sysctl reaches the kernel, and no file of a volume", async (context) => {
    const { id } = await context.sandbox({ sysctls: { "kernel.shm_rmid_forced": "1" } });
    const decoy = await hostDirectory("mkdir kernel; touch kernel/shm_rmid_forced");
    expect(await outcomeOf(context, { mounts: [volume(decoy, "/proc/sys")], command: ["true"] }, id)).toStartWith(
      "refused: ",
    );
    expect(await outcomeOf(context, { command: ["cat", "/proc/sys/kernel/shm_rmid_forced"] }, id)).toBe("1\n");
    expect(fs.readFileSync(join(decoy, "kernel/shm_rmid_forced"), "utf8")).toBe("");
  });

  attack("the files that LXCFS replaces may still be mounted", async (context) => {
    const mounts = [volume(join(await hostDirectory("echo 1 2 >uptime"), "uptime"), "/proc/uptime")];
    expect(await outcomeOf(context, { mounts, command: ["cat", "/proc/uptime"] })).toBe("1 2\n");
  });

  attack("the node's /proc and /sys at the same paths are protected, too", async (context) => {
    const mounts = [volume("/proc", "/proc"), volume("/sys", "/sys")];
    expect(await outcomeOf(context, { mounts, command: checkProtections })).toBe("protected\n");
  });
});

describe("a volume in place of /dev/null (runc CVE-2025-31133)", () => {
  const contents = { missing: "", "a symlink to a sysctl": "ln -s /proc/sys/kernel/domainname null" };
  for (const [what, script] of Object.entries(contents)) {
    attack(`the masks hold when /dev/null is ${what}`, async (context) => {
      const mounts = [volume(await hostDirectory(script), "/dev")];
      const command = shell(`${checkProtections[2]}; stat -c %F /proc/timer_list; stat -f -c %T /dev`);
      const outcome = await outcomeOf(context, { mounts, command });
      expect(outcome).toMatch(/^protected\ncharacter special file\n(?!tmpfs)/);
    });
  }

  attack("root in the container cannot change the node's /dev/null through its stdin", async (context) => {
    const mode = (fs.statSync("/dev/null").mode & 0o777).toString(8);
    expect(await outcomeOf(context, { command: shell(`chmod ${mode} /proc/self/fd/0 2>&1`) })).toContain("Read-only");
  });
});

describe("a volume in place of /dev/pts (runc CVE-2025-52565)", () => {
  attack("/dev/console is the terminal, whatever /dev/pts/0 is", async (context) => {
    const mounts = [volume(await hostDirectory("ln -s /proc/sys/kernel/domainname 0"), "/dev/pts")];
    const command = shell("readlink /dev/pts/0; stat -f -c %T /dev/console");
    expect(await outcomeOf(context, { mounts, command, tty: true })).toMatch(/domainname\s+devpts/);
  });

  attack("a terminal for exec opens no file of the node", async ({ run, runtime }) => {
    const marker = join(await hostDirectory("mkfifo marker"), "marker");
    const reader = fs.openSync(marker, fs.constants.O_RDONLY | fs.constants.O_NONBLOCK);
    const { containerId } = await run({ mounts: [volume(await hostDirectory(`ln -s ${marker} ptmx`), "/dev/pts")] });
    await expectRuntimeError(runtime.exec(containerId, { command: ["true"], tty: true, stdin: false }));
    expect(hadWriter(reader)).toBe(false);
    fs.closeSync(fs.openSync(marker, "w"));
    expect(hadWriter(reader)).toBe(true);
    fs.closeSync(reader);
  });

  /** A FIFO reports a hangup only after a writer has opened and closed it. */
  function hadWriter(fifo: number): boolean {
    const arena = new Arena();
    const ready = systemCall("ppoll", "poll", arena.bytes(Int32Array.of(fifo, POLLIN)), 1, arena.words([0n, 0n]), 0, 0);
    arena.release();
    return ready > 0;
  }
});

describe("a mount point on the host (runc CVE-2021-30465, CVE-2024-45310)", () => {
  attack("a symlink that appears during the start creates and mounts nothing there", async (context) => {
    const marker = await hostDirectory();
    const shared = await hostDirectory();
    const mounts = [volume(shared, "/v"), volume(await hostDirectory(), "/v/x/planted")];
    await race(context, { shared, target: marker, victim: { mounts, command: ["true"] } });
    expect(fs.readdirSync(marker)).toEqual([]);
    expect(fs.readFileSync("/proc/self/mountinfo", "utf8")).not.toContain(marker);
  });

  attack("the root directory of the pause process does not lead to the host", async (context) => {
    const marker = await hostDirectory();
    const { id } = await context.sandbox({ shareProcessNamespace: true });
    const source = await hostDirectory("touch file");
    const attempts: readonly ContainerOverrides[] = [
      { mounts: [volume(source, `/proc/1/root${marker}/directory`)] },
      { mounts: [volume(join(source, "file"), `/proc/1/root${marker}/file`)] },
      { mounts: [volume(await hostDirectory(`ln -s /proc/1/root${marker} x`), "/v"), volume(source, "/v/x/nested")] },
      { workingDirectory: `/proc/1/root${marker}/cwd` },
    ];
    const outcomes = [];
    for (const attempt of attempts) outcomes.push(await outcomeOf(context, { command: ["true"], ...attempt }, id));
    expect(fs.readdirSync(marker)).toEqual([]);
    for (const outcome of outcomes) expect(outcome).toMatch(/^refused: .*(symbolic links|permission denied)$/);
  });

  attack("the runtime's descriptors give no access to the layers of other images", async (context) => {
    const { id } = await context.sandbox({ hostUsers: false });
    const source = await hostDirectory();
    const outcomes = new Set<string>();
    for (let fd = 10; fd < 60; fd++) {
      const mounts = [volume(source, `/proc/self/fd/${fd}/planted`)];
      outcomes.add((await outcomeOf(context, { command: ["true"], mounts }, id)).split(": ").at(-1)!);
    }
    expect(fs.readdirSync(join(embedded.directory, "images/layers"))).not.toContain("planted");
    expect(outcomes).toContain("too many levels of symbolic links");
  });
});

describe("descriptors and processes of the runtime", () => {
  attack("the working directory cannot be a leaked descriptor (runc CVE-2024-21626)", async (context) => {
    const { id } = await context.sandbox();
    for (let fd = 3; fd < 24; fd++) {
      const outcome = await outcomeOf(context, { workingDirectory: `/proc/self/fd/${fd}`, command: ["pwd"] }, id);
      expect(outcome).toStartWith("refused: chdir to cwd");
    }
    const { containerId } = await context.run({}, id);
    const command = shell("ls /proc/1/fd /proc/$$/fd; true");
    const { stdout } = await collectProcessOutput(
      await context.runtime.exec(containerId, { command, tty: false, stdin: false }),
    );
    expect(stdout.match(/^\d+$/gm)).toEqual(["0", "1", "2", "0", "1", "2"]);
  });

  attack("a container that executes the runtime's binary cannot change it (runc CVE-2019-5736)", async (context) => {
    const libraries = ["/lib", "/lib64", "/usr/lib"].filter((path) => fs.existsSync(path));
    const mounts = libraries.map((path) => ({ ...volume(path, path), readOnly: true }));
    expect(await outcomeOf(context, { mounts, command: ["/proc/self/exe", "-e", "console.log('agent')"] })).toBe("");

    // The launcher exits too soon for an attacker in a test, so the host uses the same mount.
    const shim = processes().find(({ command }) => command.includes(` shim ${embedded.directory}`))!;
    const paths = fs.readdirSync(`/proc/${shim.pid}/fd`).map((fd) => `/proc/${shim.pid}/fd/${fd}/launcher`);
    const launcher = paths.find((path) => fs.existsSync(path))!;
    expect(() => fs.chmodSync(launcher, fs.statSync(launcher).mode)).toThrow("EROFS");
  });

  attack("with SYS_PTRACE, the pause process offers no file and no capability of the node", async (context) => {
    const { id } = await context.sandbox({ shareProcessNamespace: true });
    const command = shell("ls -A /proc/1/root/ /proc/1/cwd/ && grep -E 'CapPrm|NoNewPrivs|Seccomp:' /proc/1/status");
    expect(await outcomeOf(context, { command, security: { addCapabilities: ["SYS_PTRACE"] } }, id)).toBe(
      "/proc/1/cwd/:\n\n/proc/1/root/:\nCapPrm:\t0000000000000000\nNoNewPrivs:\t1\nSeccomp:\t2\n",
    );
  });

  attack("a container cannot inspect the pause process by taking its user", async (context) => {
    const { id } = await context.sandbox({ shareProcessNamespace: true });
    const security = { runAsUser: 65_535, runAsGroup: 65_535 };
    expect(await outcomeOf(context, { command: ["ls", "/proc/1/fd"], security }, id)).toContain("Permission denied");
  });
});

describe("a subPath that becomes a symlink (Kubernetes CVE-2017-1002101, CVE-2021-25741)", () => {
  const subPathOf = (shared: string): Mount => ({ ...volume(join(shared, "x"), "/m"), isResolved: true });

  attack("exposes no host files if it changes after the kubelet's check", async (context) => {
    const shared = await hostDirectory(`ln -s ${await hostDirectory("touch secret")} x`);
    expect(await outcomeOf(context, { mounts: [subPathOf(shared)], command: ["ls", "/m"] })).toMatch(
      /^refused: .*symbolic links$/,
    );
  });

  attack("exposes no host files if it changes during the start", async (context) => {
    const target = await hostDirectory("touch secret");
    const shared = await hostDirectory();
    const outcomes = await race(context, {
      shared,
      target,
      victim: { mounts: [subPathOf(shared)], command: ["ls", "/m"] },
    });
    expect(outcomes.join()).not.toContain("secret");
  });
});

describe("hostile images", () => {
  attack("a VOLUME copies no files of the node (containerd CVE-2022-23648)", async (context) => {
    const marker = await hostDirectory("touch secret");
    const Volumes = { [`/${"../".repeat(12)}${marker}`]: {}, "/link": {} };
    const image = await imageOf(`ln -s ${marker} link`, { Volumes });
    const command = shell(`grep -c ' ${marker} ' /proc/mounts; ls -A ${marker}`);
    expect(await outcomeOf(context, { image, command })).toBe("1\n");
  });

  attack("a layer that swaps a directory for a symlink stays in its root (containerd CVE-2025-47290)", async () => {
    const marker = await hostDirectory("echo original >file");
    const directory = (name: string): NewTarEntry => ({ type: "directory", name, mode: 0o755 });
    const planted = Buffer.from("planted");
    const entries: readonly NewTarEntry[] = [
      directory(marker.slice(1)),
      directory("a"),
      fileEntry("a/first", 0o644, planted),
      { type: "symlink", name: "a", mode: 0o777, target: marker },
      fileEntry("a/file", 0o644, planted),
    ];
    const archive = join(await hostDirectory(), "layer.tar");
    fs.writeFileSync(archive, Buffer.concat(await Array.fromAsync(writeTar(entries))));
    await embedded.runtime.images.import(archive, { reference: "kubun.test/swap:1", config: {} });
    expect(fs.readFileSync(join(marker, "file"), "utf8")).toBe("original\n");
    expect(fs.globSync(join(embedded.directory, "images/layers/*", marker, "file"))).toHaveLength(1);
  });
});
