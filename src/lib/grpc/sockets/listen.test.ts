import { expect, test } from "bun:test";
import { once } from "node:events";
import { connect as connectHttp2 } from "node:http2";
import { connect as connectTcp, type Socket } from "node:net";
import { connect } from "node:tls";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { createCa, issueCertificate, type KeyPair } from "#lib/pki/index.ts";
import { until } from "#test/support/eventually.ts";
import { listenGrpc } from "./listen.ts";

const times = { nowMs: Date.now(), validDays: 1 };
const oldCa = await createCa({ commonName: "old", ...times });
const newCa = await createCa({ commonName: "new", ...times });
const issue = (ca: KeyPair) => issueCertificate(ca, { commonName: "a", usages: ["client", "server"], ...times });
const oldPair = await issue(oldCa);
const newPair = await issue(newCa);
const trusting = (...cas: readonly KeyPair[]) => ({
  key: newPair.key,
  cert: newPair.certificate,
  clientCa: cas.map(({ certificate }) => certificate).join("\n"),
});

function start() {
  const world = createFakeWorld();
  const time = { nowMs: times.nowMs };
  const clock = { ...world.clock, now: () => time.nowMs };
  const tls = trusting(oldCa, newCa);
  const server = listenGrpc({ address: "127.0.0.1", port: 0, tls, methods: new Map(), log: world.log, clock });
  const address = { host: "127.0.0.1", port: server.port };
  const open = ({ key, certificate: cert }: KeyPair, more: { session?: Buffer; socket?: Socket } = {}) => {
    const socket = connect({ ...address, key, cert, rejectUnauthorized: false, ALPNProtocols: ["h2"], ...more });
    const ticket = new Promise<Buffer>((resolve) => socket.once("session", resolve));
    const http = connectHttp2("https://a", { createConnection: () => socket }).on("error", () => undefined);
    const isServed = () =>
      new Promise<boolean>((resolve) => {
        const call = http.request({ ":method": "POST", ":path": "/a/b", "content-type": "application/grpc" });
        for (const event of ["response", "error", "close"]) call.on(event, () => resolve(event === "response"));
        call.end();
      });
    return { socket, ticket, isServed };
  };
  return { world, time, server, address, open, [Symbol.asyncDispose]: () => server.close() };
}

test("removing a trusted CA closes its clients' connections, sessions and pending handshakes", async () => {
  await using port = start();
  const pending = connectTcp(port.address);
  await once(pending, "connect");
  const stolen = port.open(oldPair);
  const control = port.open(newPair);
  expect([await stolen.isServed(), await control.isServed()]).toEqual([true, true]);
  const session = await stolen.ticket;
  port.server.reload(trusting(newCa));
  await until(() => stolen.socket.destroyed);
  expect(await port.open(oldPair, { session }).isServed()).toBe(false);
  expect(await port.open(oldPair, { socket: pending }).isServed()).toBe(false);
  expect(await control.isServed()).toBe(true);
});

test("connections are closed when their certificate expires, even if idle", async () => {
  await using port = start();
  const busy = port.open(newPair);
  const silent = port.open(newPair);
  expect([await silent.isServed(), await busy.isServed()]).toEqual([true, true]);
  port.time.nowMs += 2 * 86_400_000;
  expect(await busy.isServed()).toBe(false);
  await port.world.advance(60_000);
  await until(() => silent.socket.destroyed);
  expect(await port.open(newPair, { session: await busy.ticket }).isServed()).toBe(false);
});
