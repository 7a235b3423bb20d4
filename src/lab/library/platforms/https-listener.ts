/**
 * A real HTTPS listener for kubectl, Helm and operators. Uses `node:https`, because the listener of `agent up` requires
 * Bun.
 */
import { randomUUID, timingSafeEqual } from "node:crypto";
import { once } from "node:events";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { type IncomingMessage, type ServerResponse, STATUS_CODES } from "node:http";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Duplex, Writable } from "node:stream";
import { dumpYaml } from "#api/index.ts";
import { systemAdminUser } from "#api/kubun/index.ts";
import type { ApiServer, Tunnel } from "#apiserver/index.ts";
import { type ByteStream, joinStreams, streamFromChunks } from "#lib/base/index.ts";
import { preserveRawHeaders } from "#lib/http/index.ts";
import { issueCertificate, type KeyPair } from "#lib/pki/index.ts";
import type { Listener } from "../types.ts";

const host = "127.0.0.1";

/** If no server can handle a request, its connection is dropped, as with a dead machine. */
export async function listenWithTls(
  api: Pick<ApiServer, "handle" | "upgrade">,
  port: number,
  authority: KeyPair,
): Promise<Listener & AsyncDisposable> {
  const { certificate: cert, key } = await issueCertificate(authority, {
    commonName: "kube-apiserver",
    dnsNames: ["localhost"],
    ipAddresses: [host],
    usages: ["server"],
    nowMs: Date.now(),
    validDays: 365,
  });
  const token = randomUUID();
  const expected = Buffer.from(`Bearer ${token}`);
  const read = (message: IncomingMessage, connection: Duplex | ServerResponse) => {
    const request = requestOf(message, connection);
    const shown = Buffer.from(message.headers.authorization ?? "");
    const isAdministrator = shown.length === expected.length && timingSafeEqual(shown, expected);
    if (isAdministrator) request.headers.delete("authorization");
    return [request, isAdministrator ? systemAdminUser : undefined] as const;
  };

  const sockets = new Set<Duplex>();
  const keep = (socket: Duplex) => void sockets.add(socket.once("close", () => sockets.delete(socket)));
  const server = createServer({ cert, key, keepAliveTimeout: 120_000 }).on("connection", keep);
  const serve = async (message: IncomingMessage, response: ServerResponse) => {
    try {
      await respond(response, await api.handle(...read(message, response)));
    } catch {
      response.destroy();
    }
  };
  const upgrade = async (message: IncomingMessage, socket: Duplex, head: Buffer) => {
    keep(socket.on("error", () => socket.destroy()));
    try {
      if (head.length > 0) socket.unshift(head);
      await switchProtocols(socket, await api.upgrade(...read(message, socket)));
    } catch {
      socket.destroy();
    }
  };
  server.on("request", (message, response) => void serve(message, response));
  server.on("upgrade", (message, socket, head) => void upgrade(message, socket, head));

  await using stack = new AsyncDisposableStack();
  await once(server.listen(port, host), "listening");
  stack.defer(async () => {
    const closed = new Promise((resolve) => server.close(resolve));
    for (const socket of sockets) socket.destroy();
    server.closeAllConnections();
    await closed;
  });
  const url = `https://${host}:${(server.address() as AddressInfo).port}`;
  const kubeconfig = kubeconfigOf(url, authority.certificate, token);
  const directory = await mkdtemp(join(tmpdir(), "kubun-cluster-"));
  stack.defer(() => rm(directory, { recursive: true, force: true }));
  const kubeconfigPath = join(directory, "kubeconfig");
  await writeFile(kubeconfigPath, kubeconfig, { mode: 0o600 });
  const opened = stack.move();
  return { url, kubeconfig, kubeconfigPath, [Symbol.asyncDispose]: () => opened.disposeAsync() };
}

function requestOf(message: IncomingMessage, connection: Duplex | ServerResponse): Request {
  const { method = "GET", url, rawHeaders } = message;
  const lines: [string, string][] = [];
  for (let at = 0; at < rawHeaders.length; at += 2) lines.push([rawHeaders[at]!.toLowerCase(), rawHeaders[at + 1]!]);
  const headers = new Headers(lines);
  const hasBody = method !== "GET" && method !== "HEAD" && !headers.has("upgrade");
  const closing = new AbortController();
  const init = {
    method,
    headers,
    body: hasBody ? streamFromChunks(message) : null,
    duplex: "half",
    signal: closing.signal,
  };
  const request = new Request(`https://${host}${url}`, init as RequestInit);
  preserveRawHeaders(request.headers, lines);
  // Node.js propagates the abort only while the request is still referenced.
  connection.once("close", () => closing.abort(new Error(`the client disconnected from ${request.url}`)));
  return request;
}

async function respond(response: ServerResponse, { status, headers, body }: Response): Promise<void> {
  response.writeHead(status, Object.fromEntries(headers)).flushHeaders();
  if (body) await body.pipeTo(Writable.toWeb(response));
  else response.end();
}

async function switchProtocols(socket: Duplex, answer: Response | Tunnel): Promise<void> {
  const headOf = (status: number) =>
    `HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\n${[...answer.headers].map(([name, value]) => `${name}: ${value}\r\n`).join("")}\r\n`;
  if (answer instanceof Response) return void socket.end(headOf(answer.status) + (await answer.text()));
  socket.write(headOf(101));
  const client: ByteStream = { readable: streamFromChunks(socket), writable: Writable.toWeb(socket) };
  await joinStreams(client, answer.stream);
}

const kubeconfigOf = (server: string, ca: string, token: string): string =>
  dumpYaml({
    apiVersion: "v1",
    kind: "Config",
    clusters: [{ name: "simulated", cluster: { server, "certificate-authority-data": btoa(ca) } }],
    users: [{ name: "administrator", user: { token } }],
    contexts: [{ name: "simulated", context: { cluster: "simulated", user: "administrator" } }],
    "current-context": "simulated",
  });
