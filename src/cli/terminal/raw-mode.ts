/**
 * Raw mode of the local terminal: all keys, also Ctrl-C, reach the remote program, and its output is not changed. Bun's
 * own raw mode still converts line ends in the output, which breaks full-screen programs.
 */
import { Arena, systemCall, trySystemCall } from "#lib/linux/io.ts";
import { rawTerminalSettings, TCGETS, TCSETS, terminalSettingsBytes } from "#lib/linux/index.ts";

/** Returns a function that restores the terminal. The terminal is also restored when the process ends. */
export function enterRawMode(fd: number): () => void {
  const before = new Uint8Array(terminalSettingsBytes);
  const arena = new Arena();
  systemCall("ioctl", "read the terminal's settings", fd, TCGETS, arena.bytes(before));
  systemCall("ioctl", "set the terminal to raw mode", fd, TCSETS, arena.bytes(rawTerminalSettings(before)));

  const restore = () => void trySystemCall("ioctl", fd, TCSETS, arena.bytes(before));
  const restoreAndEnd = (_signal: string, number: number) => {
    restore();
    process.exit(128 + number);
  };
  process.once("exit", restore);
  process.once("SIGTERM", restoreAndEnd);
  process.once("SIGHUP", restoreAndEnd);
  return () => {
    restore();
    process.off("exit", restore).off("SIGTERM", restoreAndEnd).off("SIGHUP", restoreAndEnd);
  };
}
