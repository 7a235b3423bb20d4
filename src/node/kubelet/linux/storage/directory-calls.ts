/** System calls on a directory's file descriptor. */
import { closeSync, constants, openSync } from "node:fs";
import { Arena, SystemCallError, trySystemCall } from "#lib/linux/io.ts";
import { errnoName } from "#lib/linux/index.ts";

export function withDirectoryFd<T>(path: string, use: (fd: number) => T): T {
  const fd = openSync(path, constants.O_RDONLY | constants.O_DIRECTORY);
  try {
    return use(fd);
  } finally {
    closeSync(fd);
  }
}

/** Calls ioctl(2). Returns false if it fails with one of the `tolerated` errors. */
export function ioctlDirectory(
  path: string,
  request: number,
  data: Uint8Array,
  tolerated: readonly string[] = [],
): boolean {
  const arena = new Arena();
  const result = withDirectoryFd(path, (fd) => trySystemCall("ioctl", fd, request, arena.bytes(data)));
  arena.release();
  if (result >= 0 || tolerated.includes(errnoName(-result))) return result >= 0;
  throw new SystemCallError(`ioctl ${request.toString(16)} on ${path}`, -result);
}
