/** Follows a page's instructions from top to bottom, as a reader would. */
import type { StatusReport } from "#features/health/cli/status.ts";
import type { CodeBlock } from "#scripts/docs/blocks.ts";
import type { DocShellCommand } from "#scripts/docs/shell.ts";
import { eventually } from "../support/eventually.ts";
import { Machine, type MachineOptions, type ShellResult } from "./machine.ts";
import { invocationsOf, isRunnableBlock, shellCommandsOf } from "./pages.ts";
import { matchesDocumentedOutput } from "./shown-output.ts";

/**
 * Throws at the first command that fails or whose output differs from the page. Also throws if the cluster ends up with
 * a problem that no block declares with `causes`.
 */
export async function runPageCommands(blocks: readonly CodeBlock[], options: MachineOptions): Promise<void> {
  for (const part of splitByMachine(blocks).filter((each) => each.some(isRunnableBlock))) {
    await using machine = new Machine(options);
    if (!part[0]!.marks.has("new-machine")) await startCluster(machine, part);
    for (const block of part) {
      const file = block.marks.get("file");
      if (file) await machine.writeFile(file, block.text);
      if (isRunnableBlock(block))
        for (const step of shellCommandsOf(block)) await followStep(machine, step, block.location);
    }
    await expectNoFalseAlarm(machine, part);
  }
}

async function expectNoFalseAlarm(machine: Machine, blocks: readonly CodeBlock[]): Promise<void> {
  const intended = blocks.flatMap(({ marks }) => marks.get("causes")?.split(",") ?? []);
  const check = async () => {
    const { output } = await machine.run("agent status -o json 2>/dev/null");
    const { node, problems } = JSON.parse(output) as StatusReport;
    const alarms = node?.agent ? problems.filter(({ code }) => !intended.includes(code)) : [];
    return alarms.length === 0 || Promise.reject(new Error(JSON.stringify(alarms, undefined, 2)));
  };
  await eventually(`no problem after ${blocks.at(-1)!.location}`, check, timeoutMs, 1_000);
}

/** Splits the blocks at each `new-machine` mark. */
function splitByMachine(blocks: readonly CodeBlock[]): readonly (readonly CodeBlock[])[] {
  const parts: CodeBlock[][] = [[]];
  for (const block of blocks) {
    if (block.marks.has("new-machine")) parts.push([]);
    parts.at(-1)!.push(block);
  }
  return parts;
}

/** Starts a cluster, unless the blocks begin by starting one. */
async function startCluster(machine: Machine, blocks: readonly CodeBlock[]): Promise<void> {
  await machine.run("export KUBECONFIG=/var/lib/kubun/admin.kubeconfig");
  const [first] = blocks.filter(isRunnableBlock).flatMap(shellCommandsOf);
  if (first && startsNode(first.command)) return;
  await followStep(machine, { prompt: "", command: "agent up", output: "" }, "the first start");
}

async function followStep(
  machine: Machine,
  { command, output: shown }: DocShellCommand,
  location: string,
): Promise<void> {
  const attempt = async () => {
    const outcome = await execute(machine, command);
    if (isAsShown(shown, outcome)) return true;
    const expected = shown.trim() === "" ? "" : `\n── the page shows:\n${shown}`;
    throw new Error(`${location}: ${command}\n── exit code ${outcome.code}, output:\n${outcome.output}${expected}`);
  };
  // The cluster converges shortly after a change, and a reader would rerun the command.
  await (onlyLooks(command, shown) ? eventually(`${location}: ${command}`, attempt, timeoutMs, 200) : attempt());
}

function execute(machine: Machine, command: string): Promise<ShellResult> {
  if (startsNode(command)) return machine.startNode(command);
  const joins = invocationsOf(command).some(([program, verb]) => program === "agent" && verb === "join");
  return joins ? machine.addNode(command) : machine.run(command);
}

const timeoutMs = Number(process.env.KUBUN_DOCS_PATIENCE_MS ?? 90_000);

/** A command may fail if the page shows its error. Exit code 141 is SIGPIPE. */
function isAsShown(shown: string, { code, output }: ShellResult): boolean {
  return /[^\s…]/.test(shown) ? matchesDocumentedOutput(shown, output) : code === 0 || code === 141;
}

const startsNode = (command: string): boolean =>
  invocationsOf(command).some(
    ([program, ...words]) => program === "agent" && /^(up|backup restore --from)\b/.test(words.join(" ")),
  );

const lookingWords = /^(get|describe|logs|top|events|status|plan|history|list|show|explain|check|can-i)$/;

/** `deploy` is idempotent, and its output shows whether the address responds yet. */
function onlyLooks(command: string, shown: string): boolean {
  const [program, ...words] = invocationsOf(command)[0] ?? [];
  if (program !== "agent" && program !== "kubectl") return program === "curl" || program === "jq";
  return (
    words.slice(0, 3).some((word) => lookingWords.test(word)) || (shown !== "" && /^(exec|deploy)$/.test(words[0]!))
  );
}
