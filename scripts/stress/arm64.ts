/**
 * Compares the idle memory of the arm64 and x86-64 binaries in identical VMs, and runs the demo in the arm64 VM. Needs
 * root on x86-64.
 *
 *     bun scripts/stress/arm64.ts [-o json] [--binary FILE] [--only memory|demo]
 *
 * Without `--binary`, the arm64 binary is first compiled in emulation.
 */
import { ensureTool } from "#scripts/tools.ts";
import { agentPath } from "#test/support/cluster.ts";
import { vmMachineTypes, VirtualMachine, type VirtualMachineOptions } from "#test/vm/virtual-machine.ts";
import { buildInEmulation, ensureArm64Bun } from "./support/arm64-build.ts";
import { printResults } from "../../bench/support/agent.ts";
import { stringFlag } from "../../bench/support/flags.ts";

const settleSeconds = 60;
const demoSources = ["src", "cmd", "scripts", "test", "examples", "node_modules", "package.json", "bunfig.toml"];
const isChosen = (part: string): boolean => stringFlag("--only", part) === part;

for (const { emulator, guest } of Object.values(vmMachineTypes))
  await Promise.all([ensureTool(emulator), ensureTool(guest)]);
console.error("preparing the arm64 binary");
const binary = stringFlag("--binary", "") || (await buildInEmulation("dist/agent-linux-arm64"));
printResults({
  ...(isChosen("memory") && {
    x64Megabytes: await idleMegabytes(vmMachineTypes.x64, agentPath),
    arm64Megabytes: await idleMegabytes(vmMachineTypes.arm64, binary),
  }),
  ...(isChosen("demo") && { failedDemos: await runDemo() }),
});

/** Returns the anonymous memory that a single-node cluster adds to the machine. */
async function idleMegabytes(board: NonNullable<VirtualMachineOptions["board"]>, executable: string): Promise<number> {
  console.error(`measuring idle memory on a ${board.cpu}`);
  await using machine = await VirtualMachine.boot({
    board,
    files: { "/root/agent": executable },
    memoryMebibytes: 1024,
  });
  const megabytes = async () => Number(/\d+/.exec(await machine.sh("grep AnonPages /proc/meminfo"))![0]) / 1024;
  const before = await megabytes();
  await machine.sh(`/root/agent install; sleep ${settleSeconds}`);
  return (await megabytes()) - before;
}

/** Returns 1 if the demo fails, and 0 if it passes. */
async function runDemo(): Promise<number> {
  console.error("running the demo on arm64");
  const files = {
    ...Object.fromEntries(demoSources.map((path) => [`/root/kubun/${path}`, path])),
    "/root/kubun/dist/agent": binary,
    "/usr/bin/bun": await ensureArm64Bun(),
  };
  await using machine = await VirtualMachine.boot({ board: vmMachineTypes.arm64, files, memoryMebibytes: 2048 });
  const { code, stdout } = await machine.run("cd /root/kubun; bun scripts/demo.ts --no-build 2>&1");
  console.error(stdout);
  return code === 0 && stdout.includes("Kill one container") ? 0 : 1;
}
