/** Reads and writes Docker volumes through the daemon, so that it works without root, and with Docker Desktop. */
import { posix } from "node:path";
import { Readable } from "node:stream";
import type Docker from "dockerode";
import { UsageError } from "#cli/index.ts";
import { connectToUserDocker } from "#cli/commands/index.ts";
import { type NewTarEntry, writeTar } from "#lib/tar/index.ts";
import { ignoreStatusCodes, importImage } from "#node/runtime/docker/io.ts";

/** Returns undefined unless `location` has the form `docker:VOLUME`. */
export const dockerVolumeNameOf = (location: string): string | undefined => /^docker:(\w[\w.-]*)$/.exec(location)?.[1];

/** Returns the volume as an archive. Throws if a container is running on it, before or after it is read. */
export async function readDockerVolume(
  name: string,
  cleanup: AsyncDisposableStack,
): Promise<AsyncIterable<Uint8Array>> {
  const docker = await connectToUserDocker();
  if (!(await hasVolume(docker, name)))
    throw new UsageError(`Docker has no volume ${name}; "docker volume ls" lists its volumes`);
  const throwIfInUse = async () => {
    const [user] = await docker.listContainers({ filters: { volume: [name] } });
    if (user)
      throw new UsageError(
        `the Docker volume ${name} is in use; first run "docker stop ${user.Names[0]?.slice(1) ?? user.Id}"`,
      );
  };
  await throwIfInUse();
  const container = await createContainer(docker, name, cleanup);
  async function* read(): AsyncIterable<Uint8Array> {
    // The daemon cannot remove the container while its archive is being read.
    yield* cleanup.adopt(
      (await container.getArchive({ path: "/volume/." })) as Readable,
      (each) => void each.destroy(),
    );
    await throwIfInUse();
  }
  return read();
}

/** Creates the volume, and removes it again after a failure. */
export async function writeDockerVolume(name: string, entries: AsyncIterable<NewTarEntry>): Promise<void> {
  const docker = await connectToUserDocker();
  if (await hasVolume(docker, name))
    throw new UsageError(`the Docker volume ${name} exists; remove it, or choose another name`);
  const failures: unknown[] = [];
  // Docker ignores the owner and mode of the entry ".", so the archive is extracted one level up.
  async function* archive(): AsyncIterable<Uint8Array> {
    try {
      yield* writeTar(below("volume", entries));
    } catch (error) {
      failures.push(error);
    }
  }
  try {
    await using cleanup = new AsyncDisposableStack();
    const container = await createContainer(docker, name, cleanup);
    await container.putArchive(Readable.from(archive(), { objectMode: false }), { path: "/" });
  } catch (error) {
    failures.push(error);
  }
  if (failures.length === 0) return;
  await ignoreStatusCodes([404], docker.getVolume(name).remove());
  throw failures[0];
}

async function* below(directory: string, entries: AsyncIterable<NewTarEntry>): AsyncIterable<NewTarEntry> {
  for await (const entry of entries) {
    const name = posix.join(directory, entry.name);
    yield entry.type === "hardlink"
      ? { ...entry, name, target: posix.join(directory, entry.target) }
      : { ...entry, name };
  }
}

const hasVolume = async (docker: Docker, name: string): Promise<boolean> =>
  (await ignoreStatusCodes([404], docker.getVolume(name).inspect())) !== undefined;

/** The API reaches a volume only through a container. This one has an empty image, and is never started. */
async function createContainer(docker: Docker, volume: string, cleanup: AsyncDisposableStack) {
  const image = `kubun.local/volume-transfer:${crypto.randomUUID()}`;
  await importImage(docker, image, writeTar([{ type: "directory", name: "volume", mode: 0o755 }]));
  cleanup.defer(async () => {
    await docker.getImage(image).remove();
  });
  const container = await docker.createContainer({
    Image: image,
    Cmd: ["none"],
    HostConfig: { NetworkMode: "none", Binds: [`${volume}:/volume:nocopy`] },
  });
  return cleanup.adopt(container, async () => {
    await container.remove();
  });
}
