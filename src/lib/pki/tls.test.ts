/** Tests interoperability: OpenSSL's strict verification, and mutual TLS. */
import { expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect, createServer, type TLSSocket } from "node:tls";
import { createCa, issueCertificate } from "./certificate.ts";
import { testDirectory } from "#test/support/test-directory.ts";
import { cannotRun } from "#test/support/skip.ts";

const directory = testDirectory();

const times = { nowMs: Date.now(), validDays: 2 };
const ca = await createCa({ commonName: "test-ca", ...times });
const names = { dnsNames: ["localhost"], ipAddresses: ["127.0.0.1"] };
const server = await issueCertificate(ca, { commonName: "server", ...names, usages: ["server"], ...times });
const client = await issueCertificate(ca, {
  commonName: "jane",
  organizations: ["developers"],
  usages: ["client"],
  ...times,
});

const openssl = Bun.which("openssl");

test.skipIf(cannotRun(!openssl && "openssl is not installed"))(
  "OpenSSL verifies the generated certificates strictly, each for its purpose only",
  () => {
    const file = (name: string, text: string) => {
      writeFileSync(join(directory, name), text);
      return join(directory, name);
    };
    const caFile = file("ca.pem", ca.certificate);
    const verify = (certificate: string, purpose: string) =>
      Bun.spawnSync([openssl!, "verify", "-x509_strict", "-purpose", purpose, "-CAfile", caFile, certificate]).exitCode;
    const serverFile = file("server.pem", server.certificate);
    const clientFile = file("client.pem", client.certificate);
    expect([verify(serverFile, "sslserver"), verify(clientFile, "sslclient")]).toEqual([0, 0]);
    expect(verify(serverFile, "sslclient")).not.toBe(0);
    expect(verify(clientFile, "sslserver")).not.toBe(0);
  },
);

test("both ends of a TLS connection accept the generated certificates", async () => {
  const tls = { ca: ca.certificate, requestCert: true, rejectUnauthorized: true };
  const accepted = Promise.withResolvers<TLSSocket>();
  const listener = createServer({ ...tls, cert: server.certificate, key: server.key }, accepted.resolve);
  await new Promise<void>((resolve) => listener.listen(0, "127.0.0.1", resolve));
  const { port } = listener.address() as { readonly port: number };
  const socket = connect({ host: "127.0.0.1", port, ca: ca.certificate, cert: client.certificate, key: client.key });
  await new Promise((resolve, reject) => socket.once("secureConnect", resolve).once("error", reject));
  const { subject } = (await accepted.promise).getPeerCertificate();
  expect([socket.authorized, subject.CN, subject.O]).toEqual([true, "jane", "developers"]);
  socket.destroy();
  listener.close();
});
