/** Helpers for providers: join arguments, shell scripts that start and stop an agent, and running commands. */
import { ProgramError, runProgram } from "#lib/base/io.ts";
import { shellQuote } from "#lib/base/index.ts";
import type { PoolMachine } from "../input.ts";

export interface ProviderSettings {
  /**
   * `<data-dir>/providers`, which holds the executables, keys and tokens that pools reference, and the data of local
   * machines.
   */
  readonly directory: string;
  /** `host:port` of an API server. */
  readonly server: string;
  /** Command that runs this binary. */
  readonly agentCommand: readonly string[];
}

/** Returns the `agent` arguments, without the token. None contains whitespace or shell metacharacters. */
export function joinArguments({ server }: ProviderSettings, { pool, machine }: PoolMachine): readonly string[] {
  const taints = (pool.spec.taints ?? []).flatMap(({ key, value = "", effect }) => [
    "--taint",
    `${key}=${value}:${effect}`,
  ]);
  return ["join", server, "--role", "worker", "--node-name", machine.name, ...taints];
}

export const quoteShellWords = (words: readonly string[]): string => words.map(shellQuote).join(" ");

/**
 * An agent that runs in the background on a machine. `agent` is its command, and `directory` holds its data, log and PID
 * file.
 */
export interface BackgroundAgent {
  readonly agent: readonly string[];
  readonly directory: string;
}

/**
 * Returns a script that starts the agent and waits until it is ready. If the agent exits first, the script fails with
 * the end of its log.
 */
export function startScript({ agent, directory }: BackgroundAgent, join: readonly string[], token: string): string {
  return `
    mkdir -p -m 700 ${quoteShellWords([directory])} && cd ${quoteShellWords([directory])}
    if ! { ${isRunning}; }; then
      rm -f pid log
      KUBUN_TOKEN=${quoteShellWords([token])} setsid sh -c 'echo $$ >pid; exec "$@"' sh ${quoteShellWords([...agent, ...join])} --data-dir "$PWD/data" >log 2>&1 </dev/null &
      until grep -qs "is ready" log; do
        [ ! -s pid ] || { ${isRunning}; } || { tail -n 3 log >&2; exit 1; }
        sleep 0.1
      done
    fi`;
}

/**
 * Returns a script that fails if the agent has local volume or snapshot data. The API may not know about that data, for
 * example after an older backup was restored.
 */
export function failIfVolumesScript({ directory }: BackgroundAgent): string {
  const directories = ["volumes", "snapshots"].map((name) => `${directory}/data/kubelet/${name}`);
  return `
    for directory in ${quoteShellWords(directories)}; do
      if [ -n "$(ls "$directory" 2>/dev/null)" ]; then
        echo "the machine has data in $directory; move or delete it" >&2
        exit 1
      fi
    done`;
}

/** Returns a script that stops the agent and its containers and removes its files. Volumes and backups are kept. */
export function stopScript({ agent, directory }: BackgroundAgent): string {
  return `
    if cd ${quoteShellWords([directory])} 2>/dev/null; then
      while ${isRunning}; do kill "$(cat pid)" || true; sleep 0.2; done
      [ ! -e data ] || ${quoteShellWords(agent)} reset --yes --data-dir "$PWD/data" </dev/null
      [ -e data ] || { rm -f pid log && cd / && { rmdir ${quoteShellWords([directory])} || true; }; }
    fi`;
}

/** After a reboot the PID may belong to another process, so also check that the process writes to the agent's log. */
const isRunning = `[ -e pid ] && [ "/proc/$(cat pid)/fd/1" -ef log ]`;

export interface ProviderCommandOptions {
  readonly signal?: AbortSignal;
  readonly input?: string;
  readonly env?: Readonly<Record<string, string>>;
}

const errorLengthMax = 500;

/** Rejects with the tail of the command's stderr. If `signal` is given, the caller is responsible for the timeout. */
export async function runProviderCommand(
  command: readonly string[],
  { signal, input, env }: ProviderCommandOptions,
): Promise<void> {
  try {
    const timeoutMs = signal ? Infinity : 5 * 60_000;
    await runProgram(command, { timeoutMs, signal, input, env: { ...process.env, ...env }, stdout: "ignore" });
  } catch (cause) {
    if (!(cause instanceof ProgramError) || cause.stderr === "") throw cause;
    throw new Error(cause.stderr.slice(-errorLengthMax), { cause });
  }
}
