/** The HTTPS transport against a server that requires client certificates. */
import { expect, test } from "bun:test";
import { createServer, type Server } from "node:https";
import type { AddressInfo } from "node:net";
import { createCa, issueCertificate } from "#lib/pki/index.ts";
import { createClient } from "./client.ts";
import { createHttpsTransport } from "./io.ts";
import { resourceReferences } from "./resources.ts";

const validity = { nowMs: Date.now(), validDays: 1 };
const authority = await createCa({ commonName: "test-ca", ...validity });
const outsider = await createCa({ commonName: "outsider", ...validity });
const serverPair = await issueCertificate(authority, {
  commonName: "server",
  ipAddresses: ["127.0.0.1"],
  usages: ["server"],
  ...validity,
});
const clientPair = await issueCertificate(authority, { commonName: "me", usages: ["client"], ...validity });

async function startServer() {
  const seen: string[] = [];
  const server: Server = createServer(
    {
      cert: serverPair.certificate,
      key: serverPair.key,
      ca: authority.certificate,
      requestCert: true,
      rejectUnauthorized: true,
    },
    (request, response) => {
      seen.push(`${request.method} ${request.url} ${request.headers.authorization ?? "-"}`);
      response.setHeader("Content-Type", "application/json");
      if (!request.url?.includes("watch=true")) return void response.end('{"metadata":{},"items":[]}');
      response.write('{"type":"ADDED","object":{"metadata":{"name":"a"}}}\n');
      response.end('{"type":"ADDED","object":{"metadata":{"name":"b"}}}\n');
    },
  );
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const baseUrl = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return { baseUrl, seen, [Symbol.asyncDispose]: async () => void server.close() };
}

test("lists and watches with a client certificate and a token", async () => {
  await using server = await startServer();
  const transport = createHttpsTransport({
    ca: authority.certificate,
    cert: clientPair.certificate,
    key: clientPair.key,
    token: "secret",
  });
  const client = createClient({ transport, baseUrl: server.baseUrl, userAgent: "test" });
  expect((await client.list(resourceReferences.nodes)).items).toEqual([]);
  const names: string[] = [];
  for await (const event of client.watch(resourceReferences.pods)) names.push(event.object.metadata.name);
  expect(names).toEqual(["a", "b"]);
  expect(server.seen).toEqual(["GET /api/v1/nodes Bearer secret", "GET /api/v1/pods?watch=true Bearer secret"]);
});

test("rejects a server with another CA, and is rejected without a client certificate", async () => {
  await using server = await startServer();
  const ask = (options: Parameters<typeof createHttpsTransport>[0]) =>
    createClient({ transport: createHttpsTransport(options), baseUrl: server.baseUrl, userAgent: "test" }).list(
      resourceReferences.nodes,
    );
  const { certificate: cert, key } = clientPair;
  await expect(ask({ ca: outsider.certificate, cert, key })).rejects.toThrow();
  await expect(ask({ ca: authority.certificate })).rejects.toThrow();
  expect(server.seen).toEqual([]);
});
