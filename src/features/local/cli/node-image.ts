/** Finds or builds the image that the nodes of a local cluster run. */
import { existsSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { architecture, releaseMetadata } from "#app/index.ts";
import { type Progress, UsageError } from "#cli/index.ts";
import { fileEntry, writeTar } from "#lib/tar/index.ts";
import { agentRootfsTar } from "#node/runtime/docker/io.ts";
import type { DockerHost } from "./docker-host.ts";

/** Provides glibc, which a macOS or Windows host cannot. */
const baseImage = "debian:stable-slim";

/** Returns the image's name. `requested` is the value of --image. */
export async function ensureNodeImage(
  docker: DockerHost,
  requested: string | undefined,
  progress: Progress,
): Promise<string> {
  const isLinux = process.platform === "linux";
  const published = requested ?? (isLinux ? undefined : releaseMetadata.image);
  if (published !== undefined) {
    progress.update(`pulling ${published}`);
    return docker.ensureImage(published);
  }

  const binary = isLinux ? process.execPath : findLinuxBinary();
  const { size, mtimeMs } = statSync(binary);
  const image = `kubun.local/node:${Bun.hash(`${size} ${mtimeMs}`).toString(36)}`;
  if (await docker.hasImage(image)) return image;

  progress.update("building the node image");
  if (isLinux) {
    await docker.importImage(image, agentRootfsTar(binary));
  } else {
    await docker.ensureImage(baseImage);
    await docker.buildImage(image, buildContextOf(binary, size));
  }
  return image;
}

/** On macOS and Windows, `npm run build` writes a Linux binary next to the client. */
function findLinuxBinary(): string {
  const platform = `linux-${architecture}`;
  const path = join(dirname(process.execPath), `agent-${platform}`);
  if (existsSync(path)) return path;
  throw new UsageError(
    `the nodes need a Linux binary at ${path}; build it in your clone with "npm run build -- --for ${platform}", ` +
      "and keep it in the same directory as this binary",
  );
}

/** The archive sets the file mode, because Windows has no executable bit. */
function buildContextOf(binary: string, size: number): AsyncIterable<Uint8Array> {
  return writeTar([
    fileEntry("Dockerfile", 0o644, Buffer.from(`FROM ${baseImage}\nCOPY agent /usr/bin/agent\n`)),
    { type: "file", name: "agent", mode: 0o755, size, read: () => Bun.file(binary).stream() },
  ]);
}
