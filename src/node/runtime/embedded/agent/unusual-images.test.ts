/** Unusual images and settings that work with containerd and runc, and must also work with the embedded runtime. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { copyFileSync, mkdirSync, existsSync } from "node:fs";
import { hostname } from "node:os";
import { RuntimeTestContext } from "#test/conformance/runtime/contract.ts";
import { createEmbeddedHarness, type EmbeddedHarness, testImage } from "#test/conformance/runtime/embedded-harness.ts";
import { containersSkipReason } from "#test/conformance/runtime/packages.ts";
import { buildImage, type Bytes, fakeRegistry, serveImage, tarOf } from "#test/support/registry.ts";
import { cannotRun, type SkipReason } from "#test/support/skip.ts";
import { setExtendedAttribute } from "#lib/linux/io.ts";

const canRun = !cannotRun(containersSkipReason());
let embedded: EmbeddedHarness;
let base: Bytes;

beforeAll(async () => {
  if (!canRun) return;
  embedded = await createEmbeddedHarness();
  const directories = "mkdir -p tmp root home/app; chmod 1777 tmp; chmod 700 root; chown 7:8 home/app";
  base = tarOf(`cp -a ${embedded.directory}/busybox-root/. .; ${directories}`);
});

afterAll(() => (canRun ? embedded.dispose() : undefined));

function check(title: string, body: (context: RuntimeTestContext) => Promise<void>, skipReason?: SkipReason): void {
  test.skipIf(!canRun || cannotRun(skipReason))(title, async () => {
    const { runtime, directory } = embedded;
    const context = new RuntimeTestContext({ runtime, directory, image: testImage, dispose: async () => undefined });
    try {
      await body(context);
    } finally {
      await context.dispose();
    }
  });
}

/** Returns the name of an image that has `layers` on top of busybox. */
async function imageOf(layers: readonly Bytes[], config: object = {}): Promise<string> {
  using registry = fakeRegistry(serveImage(buildImage([base, ...layers], (tar) => tar, config)).content);
  await embedded.runtime.images.pull(`${registry.host}/x:1`, {});
  return `${registry.host}/x:1`;
}

const shell = (script: string) => ["sh", "-c", script];

check("an image can contain the same layer twice", async ({ output }) => {
  const a = tarOf("echo a > file");
  const b = tarOf("echo b > file");
  expect(await output({ image: await imageOf([a, b, a]), command: ["cat", "/file"] })).toBe("a\n");
});

check("a directory for which a layer has no entry keeps its owner and mode", async ({ output }) => {
  const layer = tarOf("mkdir -p tmp home/app/new; touch tmp/a home/app/new/b", "pax", "tmp/a home/app/new/b");
  const command = shell("stat -c '%a %u:%g' /tmp /home/app /home/app/new");
  expect(await output({ image: await imageOf([layer]), command })).toBe("1777 0:0\n755 7:8\n755 0:0\n");
});

check("a whiteout hides only the layers below, wherever it is in the archive", async ({ output }) => {
  const lower = tarOf("mkdir -p x/a x/b; touch x/a/old x/b/old x/c x/d");
  const names = [".wh.a", "a/new", "b/new", ".wh.b", "c", ".wh.c", ".wh.d"].map((name) => `x/${name}`).join(" ");
  const image = await imageOf([lower, tarOf(`mkdir -p x/a x/b; touch ${names}`, "pax", names)]);
  expect(await output({ image, command: shell("find /x -type f | sort") })).toBe("/x/a/new\n/x/b/new\n/x/c\n");
});

check("macOS extended attributes are ignored", async ({ output }) => {
  const image = await imageOf([tarOf("touch a", "pax", "--pax-option=SCHILY.xattr.com.apple.provenance:=x a")]);
  expect(await output({ image, command: ["ls", "/a"] })).toBe("/a\n");
});

check("/etc/passwd and the working directory may be symlinks", async ({ output }) => {
  const layer = tarOf("mkdir etc; echo bob:x:5:6::/:/bin/sh > users; ln -s /users etc/passwd; ln -s /srv/app app");
  const image = await imageOf([layer], { User: "bob", WorkingDir: "/app" });
  expect(await output({ image, command: shell("id -u; pwd -P") })).toBe("5\n/srv/app\n");
});

check("a VOLUME is writable with readOnlyRootFilesystem, but cannot make / or /proc writable", async ({ output }) => {
  const Volumes = { "/data": {}, "/new": {}, "/": {}, "/proc/sys/kernel": {} };
  const image = await imageOf([tarOf("mkdir data; touch data/seed")], { Volumes });
  const command = shell(
    "touch /data/a /new/b; ls /data/* /new/*; touch /c 2>&1; (: >/proc/sys/kernel/domainname) 2>&1",
  );
  expect(await output({ image, command, security: { readOnlyRootFilesystem: true } })).toMatch(
    /^\/data\/a\n\/data\/seed\n\/new\/b\n(.*Read-only file system\n){2}$/,
  );
});

check("a VOLUME is not on overlayfs, keeps its owner, and does not shadow pod mounts", async ({ output }) => {
  const layer = tarOf("mkdir -p data/sub outer/inner; echo old > data/sub/seed; chown -R 7:8 data; chmod 700 data");
  const image = await imageOf([layer], { Volumes: { "/data": {}, "/outer/inner": {} } });
  const hostPath = `${embedded.directory}/outer`;
  mkdirSync(`${hostPath}/inner/mine`, { recursive: true });
  const mounts = [{ hostPath, containerPath: "/outer", readOnly: false, propagation: "private" as const }];
  const command = shell("stat -c %u:%g:%a /data; cat /data/sub/seed; ls /outer/inner; stat -f -c %t / /data");
  const overlay = "794c7630";
  expect(await output({ image, command, mounts })).toMatch(
    new RegExp(`^7:8:700\nold\nmine\n${overlay}\n(?!${overlay})\\w+\n$`),
  );
});

check("a container can start in an unreadable working directory, without gaining access", async ({ output }) => {
  const security = { runAsUser: 7, dropCapabilities: ["ALL"] };
  const change = { image: await imageOf([]), workingDirectory: "/root", security };
  expect(await output({ ...change, command: shell("pwd; ls 2>&1") })).toMatch(/^\/root\n.*Permission denied\n$/);
});

check("with no_new_privs, a non-root user gains added capabilities only via file capabilities", async ({ output }) => {
  const file = `${embedded.directory}/cat`;
  copyFileSync(`${embedded.directory}/busybox-root/bin/busybox`, file);
  const netRaw = new Uint8Array(Uint32Array.of(0x2000001, 1 << 13, 0, 0, 0).buffer);
  setExtendedAttribute(file, "security.capability", netRaw);
  const image = await imageOf([tarOf(`mkdir opt; cp -a ${file} opt`)]);
  const capabilities = { dropCapabilities: ["ALL"], addCapabilities: ["NET_RAW"] };
  const security = { runAsUser: 7, allowPrivilegeEscalation: false, ...capabilities };
  const effective = async (cat: string) =>
    /CapEff:\t0*(\w+)/.exec(await output({ image, security, command: [cat, "/proc/self/status"] }))?.[1];
  expect([await effective("/opt/cat"), await effective("/bin/cat")]).toEqual(["2000", "0"]);
});

check("only standard host devices can be mounted", async ({ output }) => {
  const mount = (hostPath: string, containerPath: string) =>
    ({ hostPath, containerPath, readOnly: false, propagation: "private" }) as const;
  const text = await output({
    command: shell("head -c 3 /random | wc -c; head -c 1 /kmsg 2>&- | wc -c"),
    mounts: [mount("/dev/urandom", "/random"), mount("/dev/kmsg", "/kmsg")],
  });
  expect(text).toBe("3\n0\n");
});

check(
  "with NET_ADMIN a container can make /dev/net/tun, and no other device",
  async ({ output }) => {
    const script =
      "for each in '10 200' '1 11' '5 1'; do mknod /dev/x c $each; (: </dev/x) 2>&- && echo $each; rm /dev/x; done";
    expect(await output({ command: shell(script), security: { addCapabilities: ["NET_ADMIN"] } })).toBe("10 200\n");
    expect(await output({ command: shell(script) })).toBe("");
  },
  !existsSync("/dev/net/tun") && "this machine has no /dev/net/tun",
);

check("with hostNetwork, a container sees the node's hostname everywhere", async ({ runtime, run, sandbox }) => {
  const { id } = await sandbox({ hostNetwork: true });
  const { containerId } = await run({}, id);
  const command = shell("hostname; cat /etc/hostname; tr '\\0' '\\n' </proc/1/environ | sed -n s/^HOSTNAME=//p");
  const { stdout } = await runtime.exec(containerId, { command, tty: false, stdin: false });
  expect(await new Response(stdout).text()).toBe(`${hostname()}\n`.repeat(3));
});

check(
  "with cgroup v1, a container sees the cgroups that Java needs",
  async ({ output }) => {
    expect(await output({ command: ["cat", "/sys/fs/cgroup/cpuset/cpuset.cpus"] })).toMatch(/^\d/);
  },
  !existsSync("/sys/fs/cgroup/cpuset/cpuset.cpus") && "this machine has no cgroup v1",
);
