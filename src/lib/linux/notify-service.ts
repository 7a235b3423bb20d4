import { closeSync } from "node:fs";
import { Arena, systemCall, trySystemCall } from "./system-call.ts";

const AF_UNIX = 1;
const datagramNonblockCloexec = 0x2 | 0x800 | 0x80000;

/**
 * Sends a state such as `READY=1` to the service manager, like sd_notify(3). Does nothing without $NOTIFY_SOCKET. Uses
 * raw system calls because Bun has no Unix datagram sockets.
 */
export function notifySystemd(state: string, socketPath = process.env["NOTIFY_SOCKET"]): void {
  if (!socketPath) return;
  // `@` stands for the zero byte of an abstract address.
  const address = Buffer.from(`${String.fromCharCode(AF_UNIX, 0)}${socketPath.replace(/^@/, "\0")}`);
  const message = Buffer.from(state);
  const fd = systemCall("socket", "socket of the service manager", AF_UNIX, datagramNonblockCloexec, 0);
  const arena = new Arena();
  trySystemCall("sendto", fd, arena.bytes(message), message.length, 0, arena.bytes(address), address.length);
  arena.release();
  closeSync(fd);
}
