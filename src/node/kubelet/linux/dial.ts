/** Outgoing connections for probes and hooks. Error messages match upstream's. */
import { connect as connectHttp2, constants } from "node:http2";
import { type IncomingMessage, request as requestHttp } from "node:http";
import { request as requestHttps } from "node:https";
import { connect } from "node:net";
import { joinHostPort, lookupTable } from "#lib/base/index.ts";
import { message as messageType, string } from "#lib/grpc/index.ts";
import { type HttpProbeRequest, type HttpProbeResponse, NotTlsError } from "../host.ts";

const bodyBytesMax = 10 * 1024;
/** The default of 16 KiB would fail healthy servers that send long policies or lists of cache tags. */
const headerBytesMax = 256 * 1024;

/** Avoids `fetch`, which honors proxy settings and keeps connections open. */
export function httpGet({ url, headers, timeoutMs }: HttpProbeRequest): Promise<HttpProbeResponse> {
  const target = new URL(url);
  const isTls = target.protocol === "https:";
  return new Promise((resolve, reject) => {
    const fail = (why: string, Type: new (message: string) => Error = Error) =>
      reject(new Type(`Get ${JSON.stringify(url)}: ${why}`));
    const late = "context deadline exceeded (Client.Timeout exceeded while awaiting headers)";
    const outgoing = (isTls ? requestHttps : requestHttp)(url, {
      method: "GET",
      agent: false,
      maxHeaderSize: headerBytesMax,
      headers: { Connection: "close", ...groupedHeaders(headers) },
      // Shell one-liner servers omit the CR in line endings, which upstream accepts. This is safe because the
      // connection is not reused.
      insecureHTTPParser: true,
      // A probe tests whether the server works, not its identity.
      ...(isTls ? { rejectUnauthorized: false } : {}),
    });
    const timer = setTimeout(() => {
      fail(late);
      outgoing.destroy();
    }, timeoutMs);
    const settle = (done: () => void) => {
      clearTimeout(timer);
      done();
    };
    let response: IncomingMessage | undefined;
    outgoing.on("error", (error: NodeJS.ErrnoException) => {
      if (error.code === "ERR_SSL_WRONG_VERSION_NUMBER")
        return settle(() => fail("http: server gave HTTP response to HTTPS client", NotTlsError));
      // Ignore errors caused by bytes after a complete response.
      if (!response?.complete) settle(() => fail(dialError(target.host, error)));
    });
    outgoing.on("response", (incoming) => {
      response = incoming;
      const chunks: Buffer[] = [];
      let size = 0;
      const finish = () =>
        settle(() => {
          const body = Buffer.concat(chunks).subarray(0, bodyBytesMax).toString();
          const status = incoming.statusCode ?? 0;
          const { location } = incoming.headers;
          const isRedirect = status >= 300 && status < 400 && location !== undefined;
          resolve({ status, body, ...(isRedirect ? { location } : {}) });
        });
      incoming.on("data", (chunk: Buffer) => {
        if (size < bodyBytesMax) chunks.push(chunk);
        size += chunk.length;
        if (size < bodyBytesMax) return;
        finish();
        outgoing.destroy();
      });
      incoming.on("end", finish);
      incoming.on("error", (error: Error) => settle(() => fail(error.message)));
    });
    outgoing.end();
  });
}

function groupedHeaders(headers: HttpProbeRequest["headers"]): Record<string, string | string[]> {
  const groups = Map.groupBy(headers, ({ name }) => name.toLowerCase());
  return Object.fromEntries(
    [...groups].map(([key, all]) => {
      const [{ name, value }] = all as [(typeof all)[number]];
      return [name, all.length === 1 || key === "host" ? value : all.map((each) => each.value)];
    }),
  );
}

export function connectTcp({
  host,
  port,
  timeoutMs,
}: {
  readonly host: string;
  readonly port: number;
  readonly timeoutMs: number;
}): Promise<void> {
  return new Promise((resolve, reject) => {
    const socket = connect({ host, port });
    const finish = (error?: Error) => {
      clearTimeout(timer);
      socket.destroy();
      if (error) reject(error);
      else resolve();
    };
    const timer = setTimeout(() => finish(new Error(`dial tcp ${joinHostPort(host, port)}: i/o timeout`)), timeoutMs);
    socket.on("connect", () => finish());
    socket.on("error", (error: NodeJS.ErrnoException) => finish(new Error(dialError(joinHostPort(host, port), error))));
  });
}

const errnoTexts = lookupTable<string>({
  ECONNREFUSED: "connect: connection refused",
  EHOSTUNREACH: "connect: no route to host",
  ENETUNREACH: "connect: network is unreachable",
  ETIMEDOUT: "i/o timeout",
  ECONNRESET: "read: connection reset by peer",
});

function dialError(target: string, error: NodeJS.ErrnoException): string {
  const text = errnoTexts[error.code ?? ""];
  return text ? `dial tcp ${target}: ${text}` : error.message;
}

/** Makes a unary gRPC call without TLS. */
export function checkGrpc({
  host,
  port,
  service,
  timeoutMs,
}: {
  readonly host: string;
  readonly port: number;
  readonly service: string;
  readonly timeoutMs: number;
}): Promise<number> {
  const authority = joinHostPort(host, port);
  return new Promise((resolve, reject) => {
    const session = connectHttp2(`http://${authority}`);
    const finish = (result: number | Error) => {
      clearTimeout(timer);
      session.destroy();
      if (typeof result === "number") resolve(result);
      else reject(result);
    };
    const late = new Error(
      `timeout: failed to connect service ${JSON.stringify(authority)} within ${timeoutMs / 1000}s`,
    );
    const timer = setTimeout(() => finish(late), timeoutMs);
    session.on("error", (error: NodeJS.ErrnoException) => finish(new Error(dialError(authority, error))));
    const stream = session.request({
      [constants.HTTP2_HEADER_METHOD]: "POST",
      [constants.HTTP2_HEADER_PATH]: "/grpc.health.v1.Health/Check",
      "content-type": "application/grpc",
      te: "trailers",
    });
    const chunks: Buffer[] = [];
    let grpcStatus = 0;
    const noteStatus = (headers: Record<string, unknown>) => {
      if (headers["grpc-status"] !== undefined) grpcStatus = Number(headers["grpc-status"]);
    };
    stream.on("response", noteStatus);
    stream.on("trailers", noteStatus);
    let size = 0;
    stream.on("data", (chunk: Buffer) => {
      size += chunk.length;
      if (size <= bodyBytesMax) chunks.push(chunk);
      else finish(new Error(`health rpc failed: the response is larger than ${bodyBytesMax} bytes`));
    });
    stream.on("error", (error: Error) => finish(error));
    stream.on("end", () => finish(grpcStatus === 0 ? servingStatusOf(Buffer.concat(chunks)) : grpcError(grpcStatus)));
    stream.end(encodeHealthRequest(service));
  });
}

const HealthCheckRequest = messageType({ service: string(1) });

/** Encodes the request after the five bytes of a gRPC message header. */
function encodeHealthRequest(service: string): Uint8Array {
  const body = HealthCheckRequest.encode({ service });
  const message = new Uint8Array(5 + body.length);
  new DataView(message.buffer).setUint32(1, body.length);
  message.set(body, 5);
  return message;
}

/** Reads HealthCheckResponse { ServingStatus status = 1; }. A status of 0 is omitted on the wire. */
const servingStatusOf = (message: Uint8Array): number => (message.length >= 7 && message[5] === 0x08 ? message[6]! : 0);

const unimplemented = 12;
const notFound = 5;

function grpcError(status: number): Error {
  if (status === unimplemented) {
    return new Error("this server does not implement the grpc health protocol (grpc.health.v1.Health)");
  }
  if (status === notFound) return new Error("service unknown to the server");
  return new Error(`health rpc failed with code ${status}`);
}
