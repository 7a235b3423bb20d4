import { expect, spyOn, test } from "bun:test";
import { createSystemWorld } from "#lib/base/io.ts";
import type { DnsServer } from "./server.ts";
import { DnsTcpListener } from "./tcp-listener.ts";

test("a pending query does not retain the socket's read buffer", async () => {
  const received = Promise.withResolvers<Uint8Array>();
  const server: Pick<DnsServer, "handle"> = { handle: received.resolve };
  const { log } = createSystemWorld({ level: "error" });
  const hostname = "127.0.0.1";
  using listening = spyOn(Bun, "listen");
  const listener = new DnsTcpListener({ server: server as DnsServer, log, at: { hostname, port: 0 } });
  try {
    const { port } = listening.mock.results[0]!.value as Bun.TCPSocketListener;
    using client = await Bun.connect({ hostname, port, socket: { data() {} } });
    client.write(Buffer.concat([Buffer.from([0, 30]), Buffer.alloc(30), Buffer.alloc(10_000, 255)]));
    expect((await received.promise).buffer.byteLength).toBe(30);
  } finally {
    listener.close();
  }
});
