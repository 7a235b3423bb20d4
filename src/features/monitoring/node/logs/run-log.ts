/** Opens a container's log, so that it stays readable after the runtime rotates or removes it. */
import { type FileHandle, open, rm } from "node:fs/promises";
import { join } from "node:path";
import { makeDirectory } from "#lib/base/io.ts";
import type { ContainerRun } from "#node/kubelet/public.ts";
import { encodeLogRecord, type LogOptions, type LogRecord, type Runtime } from "#node/runtime/index.ts";
import type { LogArchiveOptions } from "./archive.ts";
import type { RunLog } from "./chunks.ts";
import { describeRun } from "./run.ts";

export interface RunLogOptions extends Pick<LogArchiveOptions, "directory" | "hasSpaceFor"> {
  /** How many files a log has once it is rotated. Undefined if the runtime writes no files in CRI format. */
  readonly logFilesMax: number | undefined;
}

/** Docker keeps four full files of 10 MB, in which each line has this much JSON around it. */
const docker = { rotatedBytes: 40e6, bytesPerLine: 70 };
const batchBytes = 64 * 1024;

/** Its paths are valid, also in a child process, until it is disposed. */
type OpenRunLog = RunLog & AsyncDisposable;

export async function openRunLog(
  runtime: Runtime,
  options: RunLogOptions,
  source: ContainerRun,
  limits: Pick<LogOptions, "signal" | "tailLines"> = {},
): Promise<OpenRunLog> {
  await using stack = new AsyncDisposableStack();
  const { files, isRotated } =
    options.logFilesMax === undefined
      ? await copyToTemporaryFile(stack, runtime.readLog(source.container.id, { follow: false, ...limits }), options)
      : await openFiles(stack, source.logPath, options.logFilesMax);
  const owned = stack.move();
  const paths = files.map(({ fd }) => `/proc/${process.pid}/fd/${fd}`);
  const run = describeRun(source);
  // A reboot empties /var/log if it is in memory.
  const isDeleted = files.length === 0 && source.container.startedAtMs > 0;
  const cause = isRotated ? "was rotated (--container-log-max-size)" : isDeleted ? "was deleted" : undefined;
  const lossReason = cause && `the log of ${run.pod} ${cause}`;
  return { run, paths, lossReason, [Symbol.asyncDispose]: () => owned.disposeAsync() };
}

/** Opens the newest file first. A concurrent rotation then shows a file twice instead of hiding it. */
async function openFiles(stack: AsyncDisposableStack, path: string, filesMax: number) {
  const byInode = new Map<number, FileHandle>();
  // In the middle of a rotation, one name is missing.
  for (let index = 0, missing = 0; missing < 2; index++) {
    try {
      const file = stack.use(await open(index === 0 ? path : `${path}.${index}`));
      byInode.set((await file.stat()).ino, file);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
      missing++;
    }
  }
  return { files: [...byInode.values()].reverse(), isRotated: byInode.size >= filesMax };
}

async function copyToTemporaryFile(
  stack: AsyncDisposableStack,
  records: AsyncIterable<LogRecord>,
  { directory, hasSpaceFor }: RunLogOptions,
) {
  await makeDirectory(directory);
  const path = join(directory, `${crypto.randomUUID()}.tmp`);
  const file = stack.use(await open(path, "ax", 0o600));
  await rm(path);
  const batch: Uint8Array[] = [];
  let bytes = 0;
  let writtenBytes = 0;
  for await (const record of records) {
    batch.push(encodeLogRecord(record));
    bytes += JSON.stringify(Buffer.from(record.content).toString()).length + docker.bytesPerLine;
    if (bytes - writtenBytes < batchBytes) continue;
    if (!hasSpaceFor(batchBytes)) throw new Error("the node is low on disk space");
    await file.writeFile(Buffer.concat(batch.splice(0)));
    writtenBytes = bytes;
  }
  await file.writeFile(Buffer.concat(batch));
  return { files: [file], isRotated: bytes >= docker.rotatedBytes };
}
