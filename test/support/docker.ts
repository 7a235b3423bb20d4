/** A Docker daemon of its own for a test or a benchmark. */
export interface DockerDaemon extends AsyncDisposable {
  /** It is the value for `DOCKER_HOST`. */
  readonly host: string;
}

/** `flags` are those of scripts/with-docker.sh. Rejects if the daemon does not start. */
export async function startDocker(...flags: readonly string[]): Promise<DockerDaemon> {
  // The command runs until its standard input ends, and the script then takes the daemon down.
  const command = ["scripts/with-docker.sh", ...flags, "sh", "-c", 'echo "$DOCKER_HOST"; cat >/dev/null'];
  const child = Bun.spawn(command, { stdin: "pipe", stdout: "pipe", stderr: "inherit" });
  const stop = async () => void (await Promise.all([child.stdin.end(), child.exited]));
  let text = "";
  for await (const chunk of child.stdout) {
    text += new TextDecoder().decode(chunk);
    if (text.includes("\n")) return { host: text.trim(), [Symbol.asyncDispose]: stop };
  }
  throw new Error("dockerd did not start");
}
