import { expect, test } from "bun:test";

test.each(["receiveLocal", "sendLocal"])("the OOM killer chooses %s before any pod", async (name) => {
  const script = `
    const { runStorageOperation } = await import(${JSON.stringify(`${import.meta.dir}/operations.ts`)});
    await runStorageOperation([${JSON.stringify(name)}]);
    console.error(require("node:fs").readFileSync("/proc/self/oom_score_adj", "utf8"));`;
  const child = Bun.spawn([process.execPath, "--eval", script], { stdout: "ignore", stderr: "pipe" });
  expect((await child.stderr.text()).trim()).toBe("1000");
});
