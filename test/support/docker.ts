/** Starts a dedicated Docker daemon for a test or benchmark. */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { mustRun } from "#scripts/run.ts";
import { eventually } from "./eventually.ts";

export interface DockerDaemon extends AsyncDisposable {
  /** The value for `DOCKER_HOST`. */
  readonly host: string;
  /** Stops the daemon and its containers, as a reboot does, and starts the daemon again. */
  restart(): Promise<void>;
}

/** `flags` are passed to scripts/with-docker.sh. Throws if the daemon does not start. */
export async function startDocker(...flags: readonly string[]): Promise<DockerDaemon> {
  // The command runs until its stdin closes. The script then stops the daemon.
  const command = ["scripts/with-docker.sh", ...flags, "sh", "-c", 'echo "$DOCKER_HOST"; cat >/dev/null'];
  const child = Bun.spawn(command, { stdin: "pipe", stdout: "pipe", stderr: "inherit", env: process.env });
  const stop = async () => {
    await Promise.all([child.stdin.end(), child.exited]);
  };
  let text = "";
  for await (const chunk of child.stdout) {
    text += new TextDecoder().decode(chunk);
    if (text.includes("\n"))
      return { host: text.trim(), restart: () => restart(text.trim()), [Symbol.asyncDispose]: stop };
  }
  throw new Error("dockerd did not start");
}

async function restart(host: string): Promise<void> {
  const directory = dirname(host.slice("unix://".length));
  const marker = join(directory, "restart");
  writeFileSync(marker, "");
  process.kill(Number(readFileSync(join(directory, "dockerd.pid"), "utf8")), "SIGTERM");
  await eventually("dockerd exits", async () => !existsSync(marker));
  await eventually("dockerd responds", () => mustRun(["docker", "version"], { env: { DOCKER_HOST: host } }));
}

/**
 * Docker 20 gives a privileged container every capability, and fails if the host's root lacks one. A daemon with
 * `directory` first on its PATH omits the missing capabilities.
 */
export async function writeRunc(directory: string): Promise<void> {
  const own = /bounding set: (.*)/.exec(await mustRun(["setpriv", "--dump"]))![1]!.split(",");
  const lacking = (await mustRun(["setpriv", "--list-caps"])).split("\n").filter((name) => name && !own.includes(name));
  const edit = lacking.map((name) => `s/"CAP_${name.toUpperCase()}",//g`).join(";");
  const script = `#!/bin/sh
for word; do
  case $last in --bundle) sed -i '${edit}' "$word/config.json" ;; --process) sed -i '${edit}' "$word" ;; esac
  last=$word
done
exec ${Bun.which("runc")} "$@"
`;
  writeFileSync(join(directory, "runc"), script, { mode: 0o755 });
}
