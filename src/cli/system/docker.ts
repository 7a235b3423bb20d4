import type Docker from "dockerode";
import { runProgram } from "#lib/base/io.ts";
import { connectDocker, dockerErrorMessage } from "#node/runtime/docker/io.ts";
import { UsageError } from "../errors.ts";

/** Connects to the daemon that the user's `docker` command uses. Throws UsageError if it does not respond. */
export async function connectToUserDocker(): Promise<Docker> {
  const api = await connectDocker(process.env.DOCKER_HOST ? undefined : await socketOfContext());
  await api.ping().catch((error: unknown) => {
    const remedy = "start it, join the docker group, or set DOCKER_HOST to its socket";
    throw new UsageError(`Docker does not answer: ${dockerErrorMessage(error)}; ${remedy}`);
  });
  return api;
}

/** Docker Desktop, Colima and others each use their own socket, which the Docker context identifies. */
async function socketOfContext(): Promise<string | undefined> {
  if (!Bun.which("docker")) return undefined;
  const command = ["docker", "context", "inspect", "--format", "{{.Endpoints.docker.Host}}"];
  const result = await runProgram(command, { timeoutMs: 10_000 }).catch(() => undefined);
  if (result === undefined) return undefined;
  const host = result.stdout.trim();
  const socket = dockerSocketPath(host);
  if (socket !== undefined) return socket;
  throw new UsageError(`the Docker context points to ${host}; choose a local one with "docker context use"`);
}

/** Returns the socket path of a `docker context inspect` host, or undefined for a remote daemon. */
export function dockerSocketPath(host: string): string | undefined {
  return /^(?:unix|npipe):\/\/(.+)$/.exec(host)?.[1];
}
