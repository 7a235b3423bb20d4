/** `agent rotate-credentials` when servers fail. test/attack/agent/thief.test.ts tests its result. */
import { expect, test } from "bun:test";
import { eventually } from "../support/eventually.ts";
import { cannotRun } from "../support/skip.ts";
import { agentPath, Cluster, run, skipReason } from "./harness.ts";

const node = (n: number) =>
  new Cluster(["--node-name", `n${n}`, "--runtime", "simulated", "--disable", "proxy,dns"], { bind: `127.0.0.${n}` });
const rotate = (on: Cluster, ...flags: string[]) => [
  agentPath,
  "rotate-credentials",
  "--yes",
  "--data-dir",
  on.dataDirectory,
  ...flags,
];

test.skipIf(cannotRun(skipReason))("a server that is lost in the middle of a rotation keeps no access", async () => {
  await using first = node(1);
  await using lost = node(2);
  await first.start();
  await lost.join("127.0.0.1", (await first.cli(["token", "create"])).stdout.trim());
  await first.stop();
  expect((await run(rotate(lost))).stderr).toContain('run "agent recover" first');
  await first.start();
  await eventually("both servers are back", async () => (await first.cli(["status"])).code === 0);

  const interrupted = Bun.spawn(rotate(first), { stdout: "ignore", stderr: "ignore" });
  const isServing = async () =>
    (await first.cli(["certs", "show", "--all"])).stdout.includes("present certificates from the new CA");
  await eventually("the new CAs are in use", isServing, 120_000, 1_000).finally(() => interrupted.kill());
  await lost.crash();
  const readSecrets = async () =>
    (await lost.kubectl(["get", "--raw", "/api/v1/secrets", "--server=https://127.0.0.1:6443"])).code;
  expect(await readSecrets()).toBe(0);

  const { code, stderr } = await run(rotate(first, "--without", "n2"), { timeoutMs: 400_000 });
  expect([code, stderr]).toEqual([0, expect.stringContaining("replaced once more")]);
  expect(await readSecrets()).toBe(1);
});
