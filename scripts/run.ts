/** Runs a command and collects its output. */
export interface RunResult {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

export interface RunOptions {
  readonly stdin?: string;
  readonly cwd?: string;
  readonly env?: Readonly<Record<string, string>>;
  /** The process is killed after this timeout. */
  readonly timeoutMs?: number;
}

/** The exit code of a command that timed out: 128 + SIGKILL. */
export const exitCodeKilled = 137;

export async function run(command: readonly string[], options: RunOptions = {}): Promise<RunResult> {
  const { stdin, cwd, env, timeoutMs } = options;
  const child = Bun.spawn([...command], {
    stdin: stdin === undefined ? "ignore" : new Blob([stdin]),
    stdout: "pipe",
    stderr: "pipe",
    env: { ...process.env, ...env },
    killSignal: "SIGKILL",
    ...(cwd === undefined ? {} : { cwd }),
    ...(timeoutMs === undefined ? {} : { timeout: timeoutMs }),
  });
  const [stdout, stderr, code] = await Promise.all([
    new Response(child.stdout).text(),
    new Response(child.stderr).text(),
    child.exited,
  ]);
  return { code, stdout, stderr };
}

/** Returns stdout. Rejects with all output if the exit code is nonzero. */
export async function mustRun(command: readonly string[], options: RunOptions = {}): Promise<string> {
  const { code, stdout, stderr } = await run(command, options);
  if (code !== 0) throw new Error(`${command.join(" ")}: exit code ${code}\n${stdout}${stderr}`.trim());
  return stdout;
}

/** Returns the last line of output, where most commands report why they failed. */
export const lastLine = (text: string): string => text.trim().split("\n").at(-1) ?? "";
