/** Parses the kernel's socket tables in `/proc/net` to find the ports on which host processes listen. */
import { formatIpBytes, unmapIpv4 } from "#lib/base/index.ts";

export interface Listener {
  /** `0.0.0.0` stands for all IPv4 addresses, and `::` for all addresses, usually of both families. */
  readonly address: string;
  readonly port: number;
  /** Identifies the socket. */
  readonly inode?: number | undefined;
}

/** State codes of listening TCP sockets and unconnected UDP sockets. */
const listening = { tcp: "0A", udp: "07" } as const;

const inodeColumn = 9;

/** `table` is the text of `tcp`, `tcp6`, `udp` or `udp6`. */
export function parseListeners(protocol: keyof typeof listening, table: string): readonly Listener[] {
  return table.split("\n").flatMap((line) => {
    const columns = line.trim().split(/\s+/);
    const [, local = "", , state] = columns;
    if (state !== listening[protocol]) return [];
    const [address = "", port = ""] = local.split(":");
    // Each 32-bit word is in host byte order, which is little-endian on all supported platforms.
    const bytes = Buffer.from(address, "hex").swap32();
    const listener = { address: unmapIpv4(formatIpBytes(bytes)), port: Number.parseInt(port, 16) };
    return [{ ...listener, inode: Number(columns[inodeColumn]) || undefined }];
  });
}
