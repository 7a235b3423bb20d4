import { expect, test } from "bun:test";
import { listenHttp, loadTlsContext } from "#lib/http/io.ts";
import { createChallengeCertificate } from "#lib/pki/index.ts";
import { isChallengeServed } from "./challenge-check.ts";

const hostname = "127.0.0.1";
const right = { host: "a.test", token: "token", thumbprint: "print" };

/** Returns the results for the correct challenge and for three variations of it. */
const answersAt = (port: number, type: "http-01" | "tls-alpn-01") =>
  Promise.all(
    [{}, { host: "b.test" }, { token: "other" }, { thumbprint: "other" }].map((change) =>
      isChallengeServed({ httpPort: port, httpsPort: port }, hostname, { type, ...right, ...change }),
    ),
  );

test("the HTTP-01 self-check passes only with the correct body", async () => {
  const server = Bun.serve({
    hostname,
    port: 0,
    fetch: ({ url }) => new Response(url === "http://a.test/.well-known/acme-challenge/token" ? "token.print" : "no"),
  });
  const port = server.port!;
  expect(await answersAt(port, "http-01")).toEqual([true, false, false, false]);
  await server.stop(true);
  expect(await answersAt(port, "http-01")).not.toContain(true);
});

test("the TLS-ALPN-01 self-check passes only with the correct certificate", async () => {
  const request = { host: "a.test", keyAuthorization: "token.print", nowMs: Date.now() };
  const { certificate: cert, key } = await createChallengeCertificate(request);
  const context = loadTlsContext({ cert, key });
  const server = listenHttp({
    at: { hostname, port: 0 },
    onRequest: () => () => expect.unreachable(),
    chooseTls: ({ serverName }) => ({ type: serverName === "a.test" ? "challenge" : "terminate", context }),
  });
  const { port } = server;
  expect(await answersAt(port, "tls-alpn-01")).toEqual([true, false, false, false]);
  await server.close(0);
  expect(await answersAt(port, "tls-alpn-01")).not.toContain(true);
});
