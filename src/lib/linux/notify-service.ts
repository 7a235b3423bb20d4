import { closeSync } from "node:fs";
import { Arena, systemCall, trySystemCall } from "./system-call.ts";

const AF_UNIX = 1;
const datagramNonblockCloexec = 0x2 | 0x800 | 0x80000;

/**
 * Tells the service manager a state such as `READY=1`, as sd_notify(3) does. Does nothing without $NOTIFY_SOCKET. Bun has
 * no datagram sockets of this family.
 */
export function notifyService(state: string, socketPath = process.env["NOTIFY_SOCKET"]): void {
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
