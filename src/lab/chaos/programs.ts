/** Finds and runs the host commands that a run needs. */

/** Administrative commands are not always on the PATH. */
export const searchPath = `${process.env["PATH"]}:/usr/sbin:/sbin`;

export const hasExecutable = (name: string): boolean => Bun.which(name, { PATH: searchPath }) !== null;

export const commandTimeoutMs = 10 * 60_000;

/** Blocks until the program exits. Throws its error output if it fails. */
export function runProgramSync(command: readonly string[]): void {
  const { success, stderr } = Bun.spawnSync([...command], {
    env: { ...process.env, PATH: searchPath },
    timeout: commandTimeoutMs,
  });
  if (!success) throw new Error(`${command.join(" ")}: ${stderr.toString().trim()}`);
}
