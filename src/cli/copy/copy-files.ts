/** Copies files to and from a container, using the `tar` in its image. */
import { existsSync, mkdirSync, realpathSync, statSync } from "node:fs";
import { basename, dirname, posix, resolve } from "node:path";
import type { Pod } from "#api/types/core.v1.ts";
import { formatBytes } from "#lib/base/index.ts";
import { type NewTarEntry, writeTar } from "#lib/tar/index.ts";
import { readDirectoryEntries } from "#lib/tar/io.ts";
import { podStreamPath, runRemoteCommand } from "../connection/remote-command.ts";
import type { Session } from "../connection/session.ts";
import { UsageError } from "../errors.ts";
import { oneLine } from "../output/text.ts";
import type { Io } from "../terminal/io.ts";
import { type Progress, withProgress } from "../terminal/progress.ts";
import { extractCopyArchive } from "./extract.ts";

export interface CopyRequest {
  readonly pod: Pod;
  readonly container: string;
  readonly direction: "download" | "upload";
  readonly source: string;
  readonly destination: string;
  /** Whether an upload keeps the local permissions. Defaults to true. */
  readonly preserve?: boolean;
}

interface Streams {
  readonly input?: AsyncIterable<Uint8Array>;
  readonly output?: (bytes: Uint8Array) => Promise<void>;
}

/** Runs a command in the container. Returns its error output if it fails. */
type Run = (command: readonly string[], streams?: Streams) => Promise<string | undefined>;

const errorsLengthMax = 2000;

/** @throws UsageError if `tar` is missing or fails */
export async function copyFiles(io: Io, session: Session, request: CopyRequest): Promise<void> {
  const { pod, container, direction, source, destination } = request;
  const run: Run = async (command, { input, output = async () => undefined } = {}) => {
    let errors = "";
    const error = (text: string) => {
      errors = `${errors}${text}`.slice(0, errorsLengthMax);
    };
    const write: Io["write"] = async (bytes, stream) =>
      stream === "stderr" ? error(new TextDecoder().decode(bytes)) : output(bytes);
    const path = podStreamPath(pod, "exec", { container, command, stdin: input !== undefined, tty: false });
    return (await runRemoteCommand({ ...io, error, write }, session, path, { input, tty: false })) === 0
      ? undefined
      : errors;
  };
  const failure = await withProgress(io, `copying ${source}`, (progress) =>
    direction === "download"
      ? download(run, source, destination, progress)
      : upload(run, source, destination, progress, request),
  );
  if (failure !== undefined)
    throw new UsageError(`tar failed in the container ${container}: ${oneLine(failure.trim().replaceAll("\n", "; "))}`);
}

async function download(run: Run, source: string, destination: string, progress: Progress) {
  const last = posix.basename(source);
  const name = last === "" || last === ".." ? "." : last;
  const isDirectory = statSync(destination, { throwIfNoEntry: false })?.isDirectory() ?? destination.endsWith("/");
  const location = isDirectory ? resolve(destination, name) : resolve(destination);
  mkdirSync(dirname(location), { recursive: true });
  const { readable, writable } = new TransformStream<Uint8Array, Uint8Array>();
  const writer = writable.getWriter();
  // Follow a symlink that the user gave as the destination.
  const real = existsSync(destination) && location === resolve(destination) ? realpathSync(location) : location;
  const extracted = extractCopyArchive(counted(readable, progress), { name, destination: real, warn: progress.error });
  const command = ["tar", "cf", "-", "-C", name === "." ? source : posix.dirname(source), `./${name}`];
  const ran = run(command, { output: (bytes) => writer.write(bytes) }).finally(() =>
    writer.close().catch(() => undefined),
  );
  const [, failure] = await Promise.all([extracted, ran]).catch((error: unknown) => {
    throw error instanceof RangeError
      ? new UsageError(`the container has sent a damaged archive (${error.message})`)
      : error;
  });
  return failure;
}

async function upload(
  run: Run,
  source: string,
  destination: string,
  progress: Progress,
  options: Pick<CopyRequest, "preserve">,
) {
  if (!existsSync(source)) throw new UsageError(`${source} doesn't exist in local filesystem`);
  const isDirectory = destination.endsWith("/") || (await run(["test", "-d", destination])) === undefined;
  const own = [".", ".."].includes(basename(source)) ? "." : basename(source);
  const [directory, name] = isDirectory
    ? [destination, own]
    : [posix.dirname(destination), posix.basename(destination)];
  const flags = options.preserve === false ? ["--no-same-permissions", "--no-same-owner"] : [];
  const input = counted(writeTar(tarEntriesOf(realpathSync(source), name, progress)), progress);
  return run(["tar", ...flags, "-xmf", "-", "-C", directory], { input });
}

/** Yields `path` and everything under it, renamed to `root`. Local owners mean nothing in a container. */
function* tarEntriesOf(path: string, root: string, { error }: Progress): Iterable<NewTarEntry> {
  const onSkip = (name: string) => error(`warning: skipping the device, socket or named pipe ${oneLine(name)}\n`);
  for (const entry of readDirectoryEntries(path, onSkip)) {
    const name = posix.join(root, entry.name);
    const link = entry.type === "hardlink" && { target: posix.join(root, entry.target) };
    // A directory that only receives the contents keeps its own mode.
    if (name !== ".") yield { ...entry, ...link, name, mode: entry.mode & 0o777, uid: 0, gid: 0 };
  }
}

async function* counted(chunks: AsyncIterable<Uint8Array>, { update }: Progress): AsyncIterable<Uint8Array> {
  let bytes = 0;
  for await (const chunk of chunks) {
    update(`copying: ${formatBytes((bytes += chunk.length))}`);
    yield chunk;
  }
}
