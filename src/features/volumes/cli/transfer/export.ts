import {
  chmodSync,
  createWriteStream,
  renameSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  statfsSync,
} from "node:fs";
import { dirname, join, resolve } from "node:path";
import { pipeline } from "node:stream/promises";
import { createGzip } from "node:zlib";
import { resourceReferences } from "#api/client/index.ts";
import { openSession } from "#cli/connection/index.ts";
import { defineCommand, type Io, type OptionsOf, UsageError } from "#cli/index.ts";
import { errorMessage, formatBytes } from "#lib/base/index.ts";
import { renameDurablySync, syncDirectorySync, syncFile } from "#lib/base/io.ts";
import { writeTar } from "#lib/tar/index.ts";
import { extractDirectory, readUntrustedEntries } from "#lib/tar/io.ts";
import { dockerVolumeNameOf, writeDockerVolume } from "./docker-volume.ts";
import { mountVolume } from "./mounted-volume.ts";

const syntax = defineCommand(
  "export <claim> <destination>",
  "copy a claim to a directory, archive or Docker volume",
  "Copy the files of a claim, as of one point in time. DESTINATION is a new file that ends in .tar, .tar.gz or .tgz, " +
    "- for an archive on standard output, docker:VOLUME for a new Docker volume, or else a new or empty directory.",
)
  .connected()
  .examples("agent volume export -n shop pgdata pgdata.tar.gz", "agent volume export uploads ./uploads");

export const volumeExportCommand = syntax.runs("non-destructive", exportVolume);

type Entries = ReturnType<typeof readUntrustedEntries>;

async function exportVolume(
  io: Io,
  name: string,
  destination: string,
  options: OptionsOf<typeof syntax>,
): Promise<void> {
  if (destination === "-" && io.screen) throw new UsageError("redirect the archive to a file or a pipe");
  const session = await openSession(io, options);
  const claim = await session.client.get(resourceReferences.persistentVolumeClaims, {
    namespace: session.namespace,
    name,
  });
  if (!claim.spec.volumeName) throw new UsageError(`${name} has no files, because no pod has used it yet`);
  const abort = new AbortController();
  await using volume = await mountVolume(
    { ...io, signal: AbortSignal.any([io.signal, abort.signal]) },
    options,
    session,
    { claim },
  );
  let bytes = 0;
  /** Ends only after the node has reported success. */
  async function* download(): AsyncIterable<Uint8Array> {
    const { readable, writable } = new TransformStream<Uint8Array, Uint8Array>();
    const writer = writable.getWriter();
    const transfer = volume.run("export", { output: (chunk) => writer.write(chunk) });
    void Promise.allSettled([transfer.finally(() => writer.close())]);
    yield* readable;
    bytes = await transfer;
  }
  const entries = readUntrustedEntries(download(), () => {
    throw new Error("the node has sent a device or a privileged attribute; do not trust it");
  });
  const dockerVolume = dockerVolumeNameOf(destination);
  try {
    if (destination === "-") for await (const chunk of writeTar(entries)) await io.write(chunk);
    else if (dockerVolume === undefined) await writeLocalPath(io, resolve(destination), entries);
    else await writeDockerVolume(dockerVolume, entries);
  } catch (error) {
    io.signal.throwIfAborted();
    abort.abort();
    throw new UsageError(`cannot export ${name}: ${errorMessage(error)}`, { cause: error });
  }
  if (destination !== "-") io.out(`persistentvolumeclaim/${name} exported to ${destination} (${formatBytes(bytes)})\n`);
}

/** The files appear only once they are complete and durable. An existing directory keeps its owner, mode and ACL. */
async function writeLocalPath(io: Io, path: string, entries: Entries): Promise<void> {
  const isArchive = /\.(tar|tar\.gz|tgz)$/.test(path);
  const existing = lstatSync(path, { throwIfNoEntry: false });
  if (existing && (isArchive || !existing.isDirectory() || readdirSync(path).length > 0))
    throw new Error(`${path} exists; remove it, or choose another destination`);
  const { bavail, bsize } = statfsSync(existing ? path : dirname(path));
  let leftBytes = 0.95 * bavail * bsize;
  const reserve = (bytes: number) => {
    leftBytes -= bytes;
    if (leftBytes < 0) throw new Error(`${dirname(path)} has too little free space`);
  };
  async function* reserving(chunks: AsyncIterable<Uint8Array>) {
    for await (const chunk of chunks) {
      reserve(chunk.length);
      yield chunk;
    }
  }
  const stage = mkdtempSync(existing ? join(path, ".partial-") : `${path}.partial-`);
  const staged = join(stage, "volume");
  try {
    if (isArchive) {
      const file = createWriteStream(staged, { mode: 0o600 });
      await (path.endsWith("gz")
        ? pipeline(writeTar(entries), createGzip(), reserving, file)
        : pipeline(writeTar(entries), reserving, file));
      await syncFile(staged);
    } else {
      mkdirSync(staged);
      const lost = new Set<string>();
      const onSkip = () => void lost.add("extended attributes");
      await extractDirectory(withoutPrivileges(entries, lost), staged, { reserve, onSkip, syncs: true });
      for (const what of lost)
        io.error(`Warning: the files' ${what} were not kept; to keep them, export to an archive\n`);
    }
    if (existing) moveEntries(staged, path);
    else renameDurablySync(staged, path);
  } finally {
    rmSync(stage, { recursive: true, force: true });
  }
}

function moveEntries(from: string, to: string): void {
  chmodSync(from, 0o700);
  for (const name of readdirSync(from)) {
    const info = lstatSync(join(from, name));
    // Only root can move a read-only directory to another parent.
    const isLocked = info.isDirectory() && (info.mode & 0o200) === 0 && process.getuid?.() !== 0;
    if (isLocked) chmodSync(join(from, name), info.mode | 0o200);
    renameSync(join(from, name), join(to, name));
    if (isLocked) chmodSync(join(to, name), info.mode);
  }
  syncDirectorySync(to);
}

/** A container must not be able to put a privileged program on this machine. Adds to `lost` what a directory loses. */
async function* withoutPrivileges(entries: Entries, lost: Set<string>): Entries {
  for await (const entry of entries) {
    const mode = entry.type === "file" ? entry.mode & ~0o6000 : entry.mode;
    if (mode !== entry.mode) lost.add("setuid and setgid bits");
    if (![0, entry.uid].includes(process.getuid?.() ?? -1)) lost.add("owners");
    const attributes = new Map(entry.attributes);
    if (attributes.delete("security.capability")) lost.add("capabilities");
    // A volume's root is open to all users only because its parent on the node is closed to them.
    yield { ...entry, attributes, mode: entry.name === "." ? mode & ~process.umask() : mode };
  }
}
