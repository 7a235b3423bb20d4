/** Opens files and directories under a root. Symlinks may point elsewhere under the root, but not out of it. */
import { constants } from "node:fs";
import { type FileHandle, open, readdir, readlink, realpath } from "node:fs/promises";
import { join } from "node:path";
import { O } from "#lib/linux/index.ts";
import type { OpenedPath } from "../host.ts";

const chunkBytes = 64 * 1024;
/** A symlink loop also counts as missing. */
const missing = ["ENOENT", "ENOTDIR", "ELOOP", "ENAMETOOLONG"];

export async function openBeneath(root: string, relative: string): Promise<OpenedPath | undefined> {
  const file = await openPath(join(root, relative));
  if (file === undefined) return undefined;
  try {
    const self = `/proc/self/fd/${file.fd}`;
    // Check the file that was actually opened, even if a symlink has been changed since.
    const path = await readlink(self);
    const top = await realpath(root);
    if (path !== top && !path.startsWith(`${top}/`)) return undefined;
    const info = await file.stat();
    if (info.isDirectory()) {
      const entries = await readdir(self, { withFileTypes: true });
      const names = entries.map((entry) => (entry.isDirectory() ? `${entry.name}/` : entry.name));
      return { type: "directory", names: names.sort() };
    }
    if (!info.isFile()) return undefined;
    // O_NONBLOCK: a container may hold a lease on the file.
    const readable = await open(self, constants.O_RDONLY | constants.O_NONBLOCK);
    return { type: "file", size: info.size, content: contentOf(readable, info.size) };
  } finally {
    await file.close();
  }
}

/**
 * Opens with O_PATH, because the path may point to any device on the node. Opening a watchdog, for example, arms it.
 */
async function openPath(path: string): Promise<FileHandle | undefined> {
  try {
    return await open(path, O.PATH);
  } catch (error) {
    if (missing.includes((error as NodeJS.ErrnoException).code ?? "")) return undefined;
    throw error;
  }
}

/** Returns only the first `size` bytes, because the file may grow meanwhile. */
function contentOf(file: FileHandle, size: number): ReadableStream<Uint8Array> {
  let left = size;
  return new ReadableStream<Uint8Array>(
    {
      async pull(controller) {
        const chunk = new Uint8Array(Math.min(chunkBytes, left));
        const { bytesRead } = left === 0 ? { bytesRead: 0 } : await file.read(chunk, 0, chunk.length);
        left -= bytesRead;
        if (bytesRead > 0) return controller.enqueue(chunk.subarray(0, bytesRead));
        await file.close();
        controller.close();
      },
      cancel: () => file.close(),
    },
    { highWaterMark: 0 },
  );
}
