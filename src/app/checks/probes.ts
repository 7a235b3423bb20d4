/** Probes of the network. They need nothing on the other machine but its kernel. */
import { createSocket } from "node:dgram";
import { familyOf } from "#lib/base/index.ts";

export const answerWithinMs = 2500;

/** The sizes include the headers of IP and UDP. */
const headerBytes = { IPv4: 28, IPv6: 48 } as const;
/** Hardly any machine serves the discard port (RFC 863). */
const discardPort = 9;
/** Linux sends about one ICMP error a second to each address. */
const repeatMs = 600;

/**
 * Resolves with whether an IP packet of this size arrives. The proof is the ICMP error "port unreachable" of the other
 * kernel.
 */
export function isPacketDelivered(address: string, packetBytes: number): Promise<boolean> {
  const family = familyOf(address);
  const { promise, resolve } = Promise.withResolvers<boolean>();
  const socket = createSocket(family === "IPv4" ? "udp4" : "udp6");
  // After "fragmentation needed", the kernel splits the next attempt, as it would adapt a connection.
  const onError = (error: NodeJS.ErrnoException | null) => void (error?.code === "ECONNREFUSED" && resolve(true));
  const send = () => socket.send(new Uint8Array(packetBytes - headerBytes[family]), onError);
  let repeats: Timer | undefined;
  socket.on("error", onError).connect(discardPort, address, () => {
    repeats = setInterval(send, repeatMs);
    send();
  });
  const timer = setTimeout(resolve, answerWithinMs, false);
  return promise.finally(() => {
    clearTimeout(timer);
    clearInterval(repeats);
    socket.close();
  });
}
