/**
 * Leads restic to a node that it cannot reach at the node's own address. restic checks the certificate against the host in
 * the URL. So the URL gets the name of the node, and a proxy (RFC 9110 §9.3.6) takes all connections to the right place.
 */
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { pipeline } from "node:stream/promises";

export interface NodeProxy extends Disposable {
  readonly url: string;
}

type Locate = () => Promise<{ readonly address: string; readonly port: number }>;

const connectionsMax = 64;

export async function openNodeProxy(locate: Locate): Promise<NodeProxy> {
  const stop = new AbortController();
  const server = createServer({ noDelay: true }, (client) => {
    client.on("error", () => client.destroy());
    // restic repeats a request that has failed, and reports the failure in the end.
    forward(client, locate, stop.signal).catch(() => client.destroy());
  });
  server.maxConnections = connectionsMax;
  await once(server.listen(0, "127.0.0.1"), "listening");
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    [Symbol.dispose]() {
      stop.abort();
      server.close();
    },
  };
}

async function forward(client: Socket, locate: Locate, signal: AbortSignal): Promise<void> {
  // Go writes the head in one piece and then waits. The proxy has one destination, so the head does not matter.
  await once(client, "data", { signal });
  client.pause();
  const { address, port } = await locate();
  const node = connect({ host: address, port, noDelay: true });
  client.write("HTTP/1.1 200 OK\r\n\r\n");
  await Promise.all([pipeline(client, node, { signal }), pipeline(node, client, { signal })]);
}
