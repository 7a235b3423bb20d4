/**
 * Runs a candidate binary as this node, while this process only supervises it. The installed binary stays in place
 * until the candidate has proven healthy, so after a crash, a hang or a reboot the node falls back to the installed
 * binary.
 */
import { readUpgradeState, withUpgradeProblem, writeUpgradeState } from "#cluster/upgrade/io.ts";
import { errorMessage, sleep, raceTimeout, type World } from "#lib/base/index.ts";
import { renameDurablySync } from "#lib/base/io.ts";
import { signals } from "#lib/linux/index.ts";
import { kill } from "#lib/linux/io.ts";
import { probationPassedExitCode, probationEnvVar } from "./probation-protocol.ts";

export interface ProbationOptions {
  readonly world: Pick<World, "clock" | "log">;
  /** Directory with the upgrade state, which identifies the binary. See state.ts. */
  readonly directory: string;
  /** Command-line arguments for the binary. */
  readonly words: readonly string[];
  /** Resolves when this process was told to stop. */
  readonly stopped: Promise<unknown>;
}

/** After `installed`, the caller must execute `binaryPath`. After `rejected`, the caller must start the node again. */
export type ProbationOutcome =
  { readonly type: "installed"; readonly binaryPath: string } | { readonly type: "rejected" | "stopped" };

const stopMsMax = 10_000;

export async function runProbation(options: ProbationOptions): Promise<ProbationOutcome> {
  const { world, directory } = options;
  const state = readUpgradeState(directory)!;
  const { side, path, timeMs } = state.probation!;
  try {
    if ((await watch(options, path, timeMs)) === "stopped") return { type: "stopped" };
    renameDurablySync(path, state.binaryPath);
    return { type: "installed", binaryPath: state.binaryPath };
  } catch (error) {
    const problem = `the ${side} binary ${errorMessage(error)}`;
    world.log.error(`${problem}; restarting the node with the installed binary`);
    try {
      writeUpgradeState(directory, withUpgradeProblem(state, side, problem));
    } catch (cause) {
      // The state already has a generic reason.
      world.log.warn("failed to record why the probation failed", { error: cause });
    }
    return { type: "rejected" };
  }
}

/** Runs the binary. On failure, the error message is a sentence fragment that follows "the new binary". */
async function watch({ world, words, stopped }: ProbationOptions, path: string, timeMs: number) {
  const child = Bun.spawn([path, ...words], {
    stdio: ["ignore", "pipe", "pipe"],
    // systemd accepts notifications only from this process.
    env: { ...process.env, NOTIFY_SOCKET: undefined, [probationEnvVar]: String(process.pid) },
    // In its own process group, it receives Ctrl-C only once and can be killed together with its subprocesses.
    detached: true,
  });
  const output = new LastLine(child.stdout, process.stdout);
  const errors = new LastLine(child.stderr, process.stderr);
  const result = Promise.race([child.exited, stopped.then(() => "stopped" as const)]);
  const end = await raceTimeout(world.clock, timeMs, { result, late: "late" as const });
  const lastWords = () => errors.error ?? errors.line ?? output.line;
  // Capture the output before signaling the child. What it prints in response to our own signal does not explain the
  // failure.
  const beforeSignal = lastWords();
  if (typeof end !== "number") {
    child.kill("SIGTERM");
    await raceTimeout(world.clock, end === "late" ? stopMsMax / 5 : stopMsMax, {
      result: child.exited,
      late: undefined,
    });
  }
  await endGroup(world, child.pid);
  await raceTimeout(world.clock, 1_000, { result: Promise.all([output.ended, errors.ended]), late: undefined });
  if (end === "stopped" || end === probationPassedExitCode) return end;
  const quote = (line: string | undefined) => (line === undefined ? "" : `: ${line}`);
  if (end !== "late") throw new Error(`exited (${child.signalCode ?? `exit code ${end}`})${quote(lastWords())}`);
  const said = beforeSignal === undefined ? "" : `; last output${quote(beforeSignal)}`;
  throw new Error(`was not confirmed as healthy within ${timeMs / 1000} s (--timeout allows more)${said}`);
}

/**
 * Kills the process group, whose subprocesses hold ports that the next start needs. The shim and containers are in
 * other groups.
 */
async function endGroup({ clock }: ProbationOptions["world"], leader: number): Promise<void> {
  for (let polls = 0; polls < 100 && kill(-leader, signals.SIGKILL); polls++) await sleep(clock, 20);
}

const quotedLengthMax = 300;

/** Forwards a stream, and remembers its last line and its last error line, which a stack trace may follow. */
class LastLine {
  line: string | undefined;
  error: string | undefined;
  readonly ended: Promise<void>;

  constructor(from: ReadableStream<Uint8Array>, to: NodeJS.WriteStream) {
    this.ended = this.#follow(from, to);
  }

  async #follow(from: ReadableStream<Uint8Array>, to: NodeJS.WriteStream): Promise<void> {
    const decoder = new TextDecoder();
    let unfinished = "";
    for await (const chunk of from) {
      to.write(chunk);
      const lines = (unfinished + decoder.decode(chunk, { stream: true })).split("\n");
      unfinished = lines.at(-1)!.slice(0, 2 * quotedLengthMax);
      for (const line of lines.map((each) => each.trim()).filter(Boolean)) {
        this.line = line.slice(0, quotedLengthMax);
        this.error = /(?:error:|Error:|ERROR|panic\S*) +(.+)/.exec(line)?.[1]?.slice(0, quotedLengthMax) ?? this.error;
      }
    }
  }
}

/** A restart needs no token, and other users can read the arguments of a process. */
export function withoutToken(words: readonly string[]): readonly string[] {
  return words.filter((word, at) => word !== "--token" && words[at - 1] !== "--token" && !word.startsWith("--token="));
}
