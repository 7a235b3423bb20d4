/** Runs the runtime contract on containerd. */
import { expect } from "bun:test";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { cachedTool } from "#scripts/tools.ts";
import { createSystemWorld } from "#lib/base/io.ts";
import { createCriRuntime, destroyCriRuntime } from "#node/runtime/io.ts";
import { Containerd } from "../../support/containerd.ts";
import { eventually } from "../../support/eventually.ts";
import { collectLog, collectProcessOutput, runtimeContract } from "./contract.ts";
import { createLoopbackNetwork, testAgentCommand, testImage } from "./embedded-harness.ts";
import { containersSkipReason, createBusyboxRoot } from "./packages.ts";
import { checkPinnedMounts } from "./pinned-mounts.ts";
import type { DefineContractTest } from "./pod-features.ts";
import { testDirectory } from "../../support/test-directory.ts";
import { noTool } from "../../support/skip.ts";

const program = cachedTool("containerd");
const skipReason = containersSkipReason() || noTool("containerd");

/** containerd keeps the process running after its client disconnects. It does enforce probe timeouts. */
const gaps = ["closing an exec kills its process, and not the container"];

/** `relay` returns the socket of another runtime in front of containerd. */
export function criContract(
  name: string,
  relay?: (socketPath: string) => Promise<AsyncDisposable & { socketPath: string }>,
): void {
  runtimeContract(name, { processes: true, skipReason, gaps, moreChecks }, async () => {
    const directory = testDirectory("/var/tmp");
    const containerd = await Containerd.start(program!, testImage, readFileSync(createBusyboxRoot(directory)));
    const front = await relay?.(containerd.socketPath);
    const world = createSystemWorld({ level: "error" });
    const state = join(directory, "state");
    const network = createLoopbackNetwork();
    const start = async () => {
      const runtime = createCriRuntime({
        world,
        network,
        directory: state,
        networkDirectory: join(directory, "network"),
        socketPath: (front ?? containerd).socketPath,
        agentCommand: testAgentCommand,
        logSizeMax: 42_000,
        logFilesMax: 3,
        listPeriodMs: 100,
        upkeepPeriodMs: 200,
      });
      await runtime.start();
      return runtime;
    };
    const runtime = await start();
    return {
      runtime,
      directory,
      image: testImage,
      restart: start,
      async dispose() {
        await runtime.close();
        await destroyCriRuntime(world, state).finally(() => containerd[Symbol.asyncDispose]());
        await front?.[Symbol.asyncDispose]();
      },
    };
  });
}

/** Checks the features that CRI leaves to the kubelet. The other runtimes test these separately. */
function moreChecks(check: DefineContractTest): void {
  check("a log is rotated, read across its files, and removed", "real", async ({ runtime, run, config }) => {
    const script = "while read n; do seq $n $((n + 999)); done";
    const { id, containerId } = await run({ command: ["sh", "-c", script], stdin: true });
    const session = await runtime.attach(containerId, { stdin: true, tty: false });
    void collectProcessOutput(session).catch(() => undefined);
    const log = join(config(id).logDirectory, "main/0.log");
    // containerd splits a line when it reopens the log, so ignore newlines.
    const read = async () => (await collectLog(runtime.readLog(containerId, { follow: false }))).replaceAll("\n", "");
    let line = 1000;
    const writeMore = async () => {
      await session.writeStdin(Buffer.from(`${line}\n`));
      line += 1000;
      return existsSync(`${log}.2`);
    };
    await eventually("the log is rotated twice", writeMore, 50_000, 300);
    const written = Array.from({ length: line - 1000 }, (_, index) => 1000 + index).join("");
    await eventually("the newest lines are there", async () => {
      const text = await read();
      return text.length >= 4000 && written.endsWith(text);
    });
    expect(existsSync(`${log}.3`)).toBe(false);
    session.close();
    await runtime.removeContainer(containerId);
    expect(readdirSync(dirname(log))).toEqual([]);
  });

  checkPinnedMounts(check);
}
