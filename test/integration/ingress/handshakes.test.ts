/** Tests TLS certificate selection, which relies on undocumented Bun options. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { connect, type ConnectionOptions } from "node:tls";
import { loadTlsContext } from "#lib/http/io.ts";
import { createChallengeCertificate } from "#lib/pki/index.ts";
import { address, tlsSecretData, createTestKeyPair, startTestProxy, type TestProxy } from "./test-proxy.ts";

let front: TestProxy;

beforeAll(async () => {
  const request = { host: "a.test", keyAuthorization: "x.y", nowMs: Date.now() };
  const { certificate: cert, key } = await createChallengeCertificate(request);
  const challenge = loadTlsContext({ cert, key });
  front = await startTestProxy({ findChallenge: (name) => (name === "a.test" ? challenge : undefined) });
  for (const name of ["named", "unnamed"]) front.data("Secret", name, tlsSecretData(await createTestKeyPair(name)));
  front.route("named", { host: "a.test", tls: [{ secretName: "named" }] });
  front.route("unnamed", { tls: [{ secretName: "unnamed" }] });
});

afterAll(() => front[Symbol.asyncDispose]());

function handshake(options: ConnectionOptions): Promise<string> {
  return new Promise((resolve) => {
    const socket = connect({ host: address, port: front.tlsPort, rejectUnauthorized: false, ...options }, () => {
      resolve(`${String(socket.getPeerCertificate().subject.CN)}, ${String(socket.alpnProtocol)}`);
      socket.destroy();
    });
    socket.on("error", () => resolve("refused"));
  });
}

test.each(["TLSv1.2", "TLSv1.3"] as const)(
  "the challenge certificate is served only to an ACME server: %s",
  async (maxVersion) => {
    const ask = (servername: string, ...ALPNProtocols: string[]) =>
      handshake({ maxVersion, servername, ALPNProtocols });
    expect(await ask("a.test", "acme-tls/1")).toBe("ACME challenge, acme-tls/1");
    expect(await ask("a.test", "acme-tls/1", "h2")).toBe("named, h2");
    expect(await ask("b.test", "acme-tls/1")).toBe("refused");
  },
);

test("a client without SNI gets the default certificate", async () => {
  expect(await handshake({ ALPNProtocols: ["http/1.1"] })).toBe("unnamed, http/1.1");
});
