/** Changes a TCP listener's options, such as its certificates, without dropping connections. */
import type { TCPSocketListener } from "bun";
import type { Library } from "bun:ffi";

export interface ListenAddress {
  readonly hostname: string;
  readonly port: number;
}

/**
 * Hands the socket of `listener` to `open`, which must pass its argument to `Bun.listen`, and stops the old listener.
 * Pending connections stay in the accept queue, whereas closing and rebinding would reset them. The new listener does
 * not know its port.
 */
export function reopenListener<Data>(
  listener: TCPSocketListener<Data>,
  address: ListenAddress,
  open: (address: ListenAddress) => TCPSocketListener<Data>,
): TCPSocketListener<Data> {
  const descriptor = process.platform === "linux" ? duplicate((listener as unknown as { readonly fd: number }).fd) : -1;
  if (descriptor < 0) {
    listener.stop();
    return open(address);
  }
  // Bun's type definitions lack this option.
  const next = open({ fd: descriptor } as unknown as ListenAddress);
  listener.stop();
  return next;
}

const duplicateCloseOnExec = 1030;
const symbols = { fcntl: { args: ["i32", "i32", "i32"], returns: "i32" } } as const;
let library: Library<typeof symbols>["symbols"] | undefined;

/** Returns a negative number if the call fails. */
function duplicate(descriptor: number): number {
  // Loaded lazily, because runtimes without this module also import this package.
  library ??= (require("bun:ffi") as typeof import("bun:ffi")).dlopen("libc.so.6", symbols).symbols;
  return library.fcntl(descriptor, duplicateCloseOnExec, 3);
}
