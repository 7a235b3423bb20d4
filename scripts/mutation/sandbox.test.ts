import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { existsSync } from "node:fs";
import { cannotRun, noRoot, noTool } from "#test/support/skip.ts";
import { testDirectory } from "#test/support/test-directory.ts";
import { createSandbox, type Sandbox } from "./sandbox.ts";

describe.skipIf(cannotRun(noRoot, noTool("bubblewrap")))("a command in the sandbox", () => {
  let sandbox: Sandbox;
  const shell = (script: string, timeoutMs = 60_000) => sandbox.run(["sh", "-c", script], { timeoutMs });
  beforeAll(async () => {
    sandbox = await createSandbox(["package.json"]);
  });
  afterAll(() => sandbox[Symbol.dispose]());

  test("can write only to its temporary directories, which the next command does not see", async () => {
    const paths = "/ /etc /usr /sys /proc/sys/kernel/hostname . package.json node_modules .cache/tools /tmp /var/tmp";
    const { stdout } = await shell(`touch /tmp/marker; for path in ${paths}; do test -w $path && echo $path; done`);
    expect(stdout).toBe("/tmp\n/var/tmp\n");
    expect((await shell("ls /tmp")).stdout).toBe("");
  });

  test("reaches no directory, process or port of this machine", async () => {
    const marker = testDirectory();
    using server = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: () => new Response() });
    expect((await shell(`rmdir ${marker}`)).stderr).toContain("No such file");
    expect(existsSync(marker)).toBe(true);
    expect((await shell("echo /proc/[0-9]*")).stdout).toBe("/proc/1 /proc/2\n");
    expect((await shell(`bash -c ': </dev/tcp/127.0.0.1/${server.port}'`)).stderr).toContain("Connection refused");
  });

  test("is killed with its children when it times out", async () => {
    expect((await shell("sleep infinity & sleep infinity", 3_000)).code).toBe(137);
  });
});
