/** A temporarily slow client must apply backpressure to the backend. Kernel counters measure the cost. */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { connect } from "node:net";
import { until } from "../../support/eventually.ts";
import { cannotRun, noRoot } from "../../support/skip.ts";
import { address, startTestProxy } from "./test-proxy.ts";

/** Each dropped packet stalls its connection for 200 ms, until it is retransmitted. */
function droppedPackets(): number {
  const [names, values] = readFileSync("/proc/net/netstat", "utf8")
    .split("\n")
    .map((line) => line.split(" "));
  return Number(values![names!.indexOf("TCPRcvQDrop")]);
}

test.skipIf(cannotRun(noRoot))("backpressure on a backend drops none of its packets", async () => {
  const body = new Uint8Array(32 * 1024 * 1024);
  await using backend = Bun.serve({ hostname: address, port: 0, fetch: () => new Response(body) });
  await using front = await startTestProxy();
  front.service("app", [backend.port!]);
  front.route("app");
  const before = droppedPackets();
  const client = connect(front.port, address);
  client.write("GET / HTTP/1.1\r\nhost: a\r\nconnection: close\r\n\r\n");
  let received = 0;
  let hasPaused = false;
  for await (const { length } of client) {
    received += length;
    // The window of the backend has grown by now.
    if (!hasPaused && received > body.length / 4)
      await until(() => (hasPaused = front.limits.usage.heldBytes > 16_384));
    expect(droppedPackets()).toBe(before);
  }
  expect(received).toBeGreaterThan(body.length);
});
