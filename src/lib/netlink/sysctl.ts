/** Reads and writes the sysctls under /proc/sys/net, for the calling thread's network namespace. */
import type { IpFamily } from "#lib/base/index.ts";
import { readFileSync, writeFileSync } from "node:fs";

const path = (name: string): string => `/proc/sys/${name}`;

/** `name` looks like `net/ipv4/ip_forward`. Returns undefined if the kernel has no such setting. */
export function readSysctl(name: string): string | undefined {
  try {
    return readFileSync(path(name), "utf8").trim();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw error;
  }
}

/** Returns false when the kernel was built or started without IPv6. */
export const kernelSupportsFamily = (family: IpFamily): boolean =>
  family === "IPv4" || readSysctl("net/ipv6/conf/all/forwarding") !== undefined;

/**
 * Sets a sysctl. Skips the write if the value is already correct, because /proc/sys is often read-only in a container.
 */
export function writeSysctl(name: string, value: string): void {
  if (readSysctl(name) === value) return;
  try {
    writeFileSync(path(name), value);
  } catch (error) {
    const isReadOnly = (error as NodeJS.ErrnoException).code === "EROFS";
    const remedy = isReadOnly
      ? 'make /proc/sys writable with "mount -o remount,rw /proc/sys"'
      : "set it with sysctl -w";
    throw new Error(`cannot set ${name.replaceAll("/", ".")} to ${value}; ${remedy}`, { cause: error });
  }
}
