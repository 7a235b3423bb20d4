/** Which certificate a client gets. This rests on callbacks that Bun does not document. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { connect, type ConnectionOptions } from "node:tls";
import { type HttpServer, listenHttp, loadTlsContext } from "#lib/http/io.ts";
import { createAuthority, createChallengeCertificate, issueCertificate } from "#lib/pki/index.ts";

const address = "127.0.0.1";
let server: HttpServer;

beforeAll(async () => {
  const nowMs = Date.now();
  const authority = await createAuthority({ commonName: "test", nowMs, validDays: 1 });
  const pair = async (commonName: string) => {
    const made = await issueCertificate(authority, { commonName, usages: ["server"], nowMs, validDays: 1 });
    return { cert: made.certificate, key: made.key };
  };
  const { certificate: cert, key } = await createChallengeCertificate({
    host: "a.test",
    keyAuthorization: "x.y",
    nowMs,
  });
  const challenge = loadTlsContext({ cert, key });
  const contexts = new Map([
    ["a.test", loadTlsContext(await pair("named"))],
    ["", loadTlsContext(await pair("unnamed"))],
  ]);
  server = listenHttp({
    hostname: address,
    port: 0,
    onRequest: () => () => expect.unreachable(),
    tls: {
      ...(await pair("default")),
      find: (name) => contexts.get(name) ?? contexts.get(""),
      findChallenge: (name) => (name === "a.test" ? challenge : undefined),
    },
  });
});

afterAll(() => server.close(0));

function handshake(options: ConnectionOptions): Promise<string> {
  return new Promise((resolve) => {
    const socket = connect({ host: address, port: server.port, rejectUnauthorized: false, ...options }, () => {
      resolve(`${String(socket.getPeerCertificate().subject.CN)}, ${String(socket.alpnProtocol)}`);
      socket.destroy();
    });
    socket.on("error", () => resolve("refused"));
  });
}

test.each(["TLSv1.2", "TLSv1.3"] as const)(
  "only an ACME server gets the certificate of a challenge: %s",
  async (maxVersion) => {
    const ask = (servername: string, ...ALPNProtocols: string[]) =>
      handshake({ maxVersion, servername, ALPNProtocols });
    expect(await ask("a.test", "acme-tls/1")).toBe("ACME challenge, acme-tls/1");
    expect(await ask("a.test", "acme-tls/1", "h2")).toBe("named, h2");
    expect(await ask("b.test", "acme-tls/1")).toBe("refused");
  },
);

test("a client that sends no name gets the certificate for all hosts", async () => {
  expect(await handshake({ ALPNProtocols: ["http/1.1"] })).toBe("unnamed, http/1.1");
});
