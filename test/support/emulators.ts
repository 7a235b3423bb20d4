/** Runs static executables of either architecture. */
import type { Architecture } from "#lib/linux/index.ts";

const emulators = { x64: "qemu-x86_64-static", arm64: "qemu-aarch64-static" };

/** Returns the words that precede the executable's path, or undefined if they need QEMU and it is not installed. */
export function runnerFor(architecture: Architecture): readonly string[] | undefined {
  if (process.arch === architecture) return [];
  const emulator = Bun.which(emulators[architecture]);
  return emulator === null ? undefined : [emulator];
}
