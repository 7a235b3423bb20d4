/** The HTTP proxy for Ingresses with real sockets, between real clients and servers. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { once } from "node:events";
import {
  connect as connectHttp2,
  createServer as createHttp2Server,
  type IncomingHttpHeaders,
  type ServerHttp2Stream,
} from "node:http2";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { createSystemWorld } from "#lib/base/io.ts";
import { ConnectionPool } from "#lib/http/io.ts";
import { eventually, until } from "../../support/eventually.ts";
import { address, startTestProxy, type TestProxy } from "./test-proxy.ts";

interface ServeOptions {
  readonly appProtocol?: string;
  /** The Ingress's annotations. */
  readonly annotations?: Readonly<Record<string, string>>;
}

/** Routes `/NAME` on all hosts to these local ports. */
function serve(name: string, ports: readonly number[], { appProtocol, annotations = {} }: ServeOptions = {}): void {
  front.service(name, ports, appProtocol);
  front.route(name, { path: `/${name}`, annotations });
}

/** Handles each connection with `answer`. Returns the port. */
async function rawServer(answer: (socket: Socket, count: number) => void): Promise<number> {
  let count = 0;
  const server = createServer((socket) => {
    socket.on("error", () => undefined);
    answer(socket, count++);
  });
  await new Promise<void>((resolve) => server.listen(0, address, resolve));
  servers.push(server);
  return (server.address() as AddressInfo).port;
}

const servers: { close(): unknown }[] = [];
let front: TestProxy;
let url: string;
const upstream = new ConnectionPool();

beforeAll(async () => {
  const system = createSystemWorld({ level: "error" });
  // A slow plan delays the next one. With this clock, routes take effect immediately even on a busy machine.
  const world = { ...system, clock: { ...system.clock, monotonicMs: () => 0 } };
  front = await startTestProxy({ world, upstream });
  url = `http://${address}:${front.port}`;
});

afterAll(async () => {
  await front[Symbol.asyncDispose]();
  upstream.close();
  for (const server of servers) server.close();
});

describe("the proxy forwards", () => {
  test("large bodies in both directions, and the client address", async () => {
    const echo = Bun.serve({
      hostname: address,
      port: 0,
      fetch: async (request) => {
        const headers = {
          client: request.headers.get("x-forwarded-for") ?? "",
          asked: request.headers.get("host") ?? "",
        };
        return new Response(await request.bytes(), { headers });
      },
    });
    servers.push({ close: () => echo.stop(true) });
    serve("echo", [echo.port!]);
    const body = new Uint8Array(20_000_000).map((_, index) => index * 31);
    const headers = { "x-forwarded-for": "6.6.6.6" };
    const response = await fetch(`${url}/echo/a`, { method: "POST", body, headers });
    expect(Bun.hash(await response.bytes())).toBe(Bun.hash(body));
    expect([response.headers.get("client"), response.headers.get("asked")]).toEqual([
      address,
      `${address}:${front.port}`,
    ]);
  });

  test("the path with its Ingress prefix stripped, if annotated", async () => {
    const echo = Bun.serve({
      hostname: address,
      port: 0,
      fetch: ({ url: asked }) => new Response(new URL(asked).pathname),
    });
    servers.push({ close: () => echo.stop(true) });
    serve("inner", [echo.port!], { annotations: { "kubun.dev/rewrite-prefix": "/" } });
    expect(await (await fetch(`${url}/inner/a?b`)).text()).toBe("/a");
  });

  test("server-sent events without buffering", async () => {
    const next = Promise.withResolvers<void>();
    const events = Bun.serve({
      hostname: address,
      port: 0,
      fetch: () =>
        new Response(
          new ReadableStream({
            async start(controller) {
              controller.enqueue("data: 1\n\n");
              await next.promise;
              controller.enqueue("data: 2\n\n");
              controller.close();
            },
          }),
          { headers: { "content-type": "text/event-stream" } },
        ),
    });
    servers.push({ close: () => events.stop(true) });
    serve("events", [events.port!]);
    const reader = (await fetch(`${url}/events`)).body!.pipeThrough(new TextDecoderStream()).getReader();
    expect((await reader.read()).value).toBe("data: 1\n\n");
    next.resolve();
    expect((await reader.read()).value).toBe("data: 2\n\n");
    expect((await reader.read()).done).toBe(true);
  });

  test("WebSockets", async () => {
    const chat = Bun.serve({
      hostname: address,
      port: 0,
      fetch: (request, server) => (server.upgrade(request) ? undefined : new Response("no", { status: 400 })),
      websocket: { message: (socket, message) => void socket.send(`you said ${String(message)}`) },
    });
    servers.push({ close: () => chat.stop(true) });
    serve("chat", [chat.port!]);
    const socket = new WebSocket(`${url.replace("http", "ws")}/chat`);
    const received: string[] = [];
    await new Promise<void>((resolve, reject) => {
      socket.onerror = () => reject(new Error("the WebSocket failed"));
      socket.onopen = () => socket.send("a");
      socket.onclose = () => resolve();
      socket.onmessage = ({ data }) => {
        received.push(String(data));
        if (received.length < 3) socket.send(`${received.length}`);
        else socket.close();
      };
    });
    expect(received).toEqual(["you said a", "you said 1", "you said 2"]);
  });

  test("backpressure from a client that does not read", async () => {
    let written = 0;
    const isFull = Promise.withResolvers<void>();
    const port = await rawServer((socket) => {
      socket.once("data", () => {
        socket.write("HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n");
        const chunk = Buffer.from(`10000\r\n${"x".repeat(65_536)}\r\n`);
        while (written < 100_000_000 && socket.write(chunk)) written += chunk.length;
        const more = (): void => {
          while (written < 100_000_000) {
            written += chunk.length;
            if (!socket.write(chunk)) return;
          }
          isFull.resolve();
        };
        socket.on("drain", more);
      });
    });
    serve("flood", [port]);
    const client = connect(front.port, address);
    client.write(`GET /flood HTTP/1.1\r\nhost: a\r\n\r\n`);
    client.pause();
    // Kernel buffers absorb a few megabytes. Without flow control, everything would be written.
    const winner = await Promise.race([isFull.promise.then(() => "all"), Bun.sleep(1_500).then(() => "stopped")]);
    client.destroy();
    expect([winner, written < 50_000_000]).toEqual(["stopped", true]);
  });
});

describe.each(["HTTP/1.1", "HTTP/2"])("a client with %s", (protocol) => {
  /** Posts a body with forged trailers. Returns all bytes that the backend received. */
  async function post(name: string, query: Buffer): Promise<string> {
    let received = "";
    const port = await rawServer((socket) =>
      socket.on("data", (bytes: Buffer) => {
        received += bytes.toString("latin1");
        if (/\r\n0\r\n(.+\r\n)*\r\n$/.test(received)) socket.end("HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n");
      }),
    );
    const service = `${name}-${protocol.at(-1)}`;
    serve(service, [port]);
    const target = `/${service}?${query.toString("latin1")}`;
    const trailers = { "x-forwarded-for": "forged", "x-real-ip": "forged", forwarded: "forged", "x-user": "forged" };
    if (protocol === "HTTP/2") {
      const client = connectHttp2(url);
      const stream = client.request({ ":method": "POST", ":path": target }, { waitForTrailers: true });
      stream.on("wantTrailers", () => stream.sendTrailers(trailers)).end("body");
      const [headers] = await once(stream, "response");
      client.destroy();
      expect(headers[":status"]).toBe(200);
    } else {
      const lines = Object.entries(trailers).map(([field, value]) => `${field}: ${value}\r\n`);
      const head = `POST ${target} HTTP/1.1\r\nhost: a\r\ntransfer-encoding: chunked\r\n\r\n`;
      const socket = connect(front.port, address);
      socket.write(`${head}4\r\nbody\r\n0\r\n${lines.join("")}\r\n`, "latin1");
      const [response] = await once(socket, "data");
      socket.destroy();
      expect(String(response)).toStartWith("HTTP/1.1 200");
    }
    return received;
  }

  test("cannot pass forwarded headers in trailers", async () => {
    const received = await post("trailers", Buffer.from("a"));
    expect([received.includes("body"), received.includes("forged")]).toEqual([true, false]);
  });

  test("may send raw UTF-8 in a query", async () => {
    expect(await post("utf8", Buffer.from("q=é한"))).toContain("?q=%C3%A9%ED%95%9C HTTP/1.1");
  });
});

describe("HTTP/2", () => {
  test("is proxied end to end with trailers, as gRPC requires", async () => {
    const server = createHttp2Server();
    server.on("stream", (stream: ServerHttp2Stream, headers) => {
      stream.respond(
        { ":status": 200, "content-type": "application/grpc", path: headers[":path"] },
        { waitForTrailers: true },
      );
      stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": "0" }));
      stream.pipe(stream);
    });
    await new Promise<void>((resolve) => server.listen(0, address, resolve));
    servers.push(server);
    serve("grpc", [(server.address() as AddressInfo).port], { appProtocol: "grpc" });
    const client = connectHttp2(url);
    const call = async (index: number): Promise<readonly [string, unknown, unknown]> => {
      const stream = client.request({ ":method": "POST", ":path": `/grpc/${index}`, te: "trailers" });
      let path: unknown = "";
      let trailers: IncomingHttpHeaders = {};
      stream.on("response", (headers) => (path = headers["path"]));
      stream.on("trailers", (headers) => (trailers = headers));
      stream.end(`message ${index}`);
      let body = "";
      for await (const chunk of stream) body += String(chunk);
      return [body, path, trailers["grpc-status"]];
    };
    const answers = await Promise.all(Array.from({ length: 50 }, (_, index) => call(index)));
    expect(answers).toEqual(Array.from({ length: 50 }, (_, index) => [`message ${index}`, `/grpc/${index}`, "0"]));
    client.close();
  });
});

describe("a body size limit", () => {
  beforeAll(() => {
    const server = Bun.serve({
      hostname: address,
      port: 0,
      fetch: (request) =>
        request.text().then(
          (text) => new Response(text),
          () => new Response(),
        ),
    });
    servers.push({ close: () => server.stop(true) });
    serve("limited", [server.port!], { annotations: { "kubun.dev/max-body-size": "1Ki" } });
  });

  /** Returns the status. */
  async function post(framing: string, body: string): Promise<string> {
    const socket = connect(front.port, address);
    socket.write(`POST /limited HTTP/1.1\r\nhost: a\r\nconnection: close\r\n${framing}\r\n\r\n${body}`);
    let text = "";
    for await (const chunk of socket) text += String(chunk);
    return text.split(" ")[1]!;
  }

  test("applies with or without Content-Length, and the metrics count each response", async () => {
    const chunked = (size: number) =>
      post("transfer-encoding: chunked", `${size.toString(16)}\r\n${"x".repeat(size)}\r\n0\r\n\r\n`);
    expect(await post("content-length: 1024", "x".repeat(1024))).toBe("200");
    expect(await post("content-length: 1025", "")).toBe("413");
    expect([await chunked(1024), await chunked(1025)]).toEqual(["200", "413"]);
    const text = () => front.proxy.metrics.format({ connections: 0, heldBytes: 0, terminated: 0 });
    const labels = 'kind="Ingress",namespace="default",name="limited"';
    expect(text()).toContain(`kubun_ingress_requests_total{${labels},code="200"} 2\n`);
    expect(text()).toContain(`kubun_ingress_requests_total{${labels},code="413"} 2\n`);
    expect(text()).toContain(`kubun_ingress_request_duration_seconds_bucket{${labels},le="+Inf"} 4\n`);
    expect(text()).toContain(`kubun_ingress_received_bytes_total{${labels}} 3073\n`);
  });
});

describe("failing endpoints", () => {
  // The kernel never assigns these ports, so no parallel test can get one.
  const closedPorts = [2, 3, 4] as const;
  const answerOk = (socket: Socket) =>
    socket.on("data", () => socket.write("HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\nok"));

  test("a request is retried with its body on another endpoint if the first does not accept it", async () => {
    const ports = [await rawServer(answerOk), closedPorts[0], closedPorts[1]];
    serve("partly", ports);
    const post = async () => (await fetch(`${url}/partly`, { method: "POST", body: "x".repeat(1000) })).status;
    expect(await Promise.all(Array.from({ length: 20 }, post))).toEqual(Array.from({ length: 20 }, () => 200));
  });

  test("a removed endpoint is probed repeatedly, and may finish its request", async () => {
    let first: Socket | undefined;
    const port = await rawServer((socket, count) => {
      if (count === 1) {
        socket.resume();
        return;
      }
      if (count > 1) return void socket.resume().on("close", () => first!.write("HTTP/1.1 204 No Content\r\n\r\n"));
      first = socket.once("data", () => {
        const slice = front.endpointSlices.get(`default/draining-${port}`)!;
        front.endpointSlices.put({ ...slice, endpoints: [] });
      });
    });
    serve("draining", [port]);
    expect((await fetch(`${url}/draining`)).status).toBe(204);
  });

  test("a Service without endpoints returns 503", async () => {
    serve("gone", [closedPorts[2]]);
    serve("empty", []);
    const [gone, empty] = await Promise.all([fetch(`${url}/gone`), fetch(`${url}/empty`)]);
    expect([gone.status, await gone.text()]).toEqual([
      503,
      "Service Unavailable: No endpoint of the Service accepts connections.\n",
    ]);
    expect([empty.status, await empty.text()]).toEqual([503, "Service Unavailable: The Service has no endpoints.\n"]);
  });

  test("a backend that exceeds the Ingress timeout causes a 504", async () => {
    const port = await rawServer((socket) => socket.resume());
    serve("silent", [port], { annotations: { "kubun.dev/timeout": "50ms" } });
    expect((await fetch(`${url}/silent`)).status).toBe(504);
  });

  test("a truncated response is not delivered as complete", async () => {
    const port = await rawServer((socket) => {
      socket.once("data", () => socket.end("HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n5\r\nhello\r\n"));
    });
    serve("broken", [port]);
    const response = await fetch(`${url}/broken`);
    await expect(response.text()).rejects.toThrow();
  });

  test("a request that may have had side effects is not retried", async () => {
    let posts = 0;
    const port = await rawServer((socket) => {
      // Responds to the first request on each connection, and closes it at the second.
      let requests = 0;
      socket.on("data", (data) => {
        if (data.toString().startsWith("POST")) posts++;
        if (requests++ === 0) socket.write("HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\nok");
        else socket.destroy();
      });
    });
    serve("moody", [port]);
    const status = async (method: string) => (await fetch(`${url}/moody`, { method })).status;
    expect([await status("GET"), await status("GET"), await status("POST"), posts]).toEqual([200, 200, 502, 1]);
  });
});

describe("a client", () => {
  /** Returns a socket, and a function that returns all that it has received. */
  function open(text: string): readonly [Socket, () => string] {
    let received = "";
    const socket = connect(front.port, address).on("data", (bytes: Buffer) => (received += bytes.toString()));
    socket.on("error", () => undefined).write(text);
    return [socket, () => received];
  }

  test("that disconnects cancels its backend request immediately", async () => {
    const sockets: Socket[] = [];
    serve("poll", [await rawServer((socket) => void sockets.push(socket.resume()))]);
    const [client] = open("GET /poll HTTP/1.1\r\nhost: a\r\n\r\n");
    await until(() => sockets.length === 1);
    client.end();
    await until(() => sockets[0]!.readableEnded || sockets[0]!.destroyed);
  });

  test("receives 100 Continue only if the backend wants the body, and receives the backend's early hints", async () => {
    const answer = "HTTP/1.1 103 Early Hints\r\nlink: </a>\r\n\r\nHTTP/1.1 204 No Content\r\n\r\n";
    const port = await rawServer((socket) =>
      socket.on("data", (bytes) => String(bytes).endsWith("body") && socket.write(answer)),
    );
    serve("wanted", [port], { annotations: { "kubun.dev/max-body-size": "4" } });
    const post = (length: number) =>
      `\r\nPOST /wanted HTTP/1.1\r\nhost: a\r\nexpect: 100-continue\r\ncontent-length: ${length}\r\n\r\n`;
    const [[client, accepted], [, refused]] = [open(post(4)), open(post(5))];
    await until(() => accepted() !== "" && refused() !== "");
    client.write("body");
    await until(() => accepted().includes(" 204 "));
    client.destroy();
    expect(
      [accepted, refused].map((each) =>
        each()
          .match(/(?<=HTTP\/1.1 )\d+/g)
          ?.join(),
      ),
    ).toEqual(["100,103,204", "413"]);
  });

  test("that does not read blocks no other stream to an HTTP/2 backend", async () => {
    let asked = 0;
    const large = Buffer.alloc(20_000_000);
    const server = createHttp2Server({ maxSessionMemory: 10_000 }).on(
      "stream",
      (stream: ServerHttp2Stream, headers: IncomingHttpHeaders) => {
        asked++;
        stream.on("error", () => undefined).respond({ ":status": 200 });
        stream.end(headers[":path"] === "/shared/large" ? large : "small");
      },
    );
    await new Promise<void>((resolve) => server.listen(0, address, resolve));
    servers.push(server);
    serve("shared", [(server.address() as AddressInfo).port], { appProtocol: "kubernetes.io/h2c" });
    const idle = Array.from({ length: 40 }, () => open("GET /shared/large HTTP/1.1\r\nhost: a\r\n\r\n")[0].pause());
    // The kernel first buffers megabytes of each response, which is slow on a busy machine.
    const isStalled = () => asked === idle.length && front.limits.usage.heldBytes > idle.length * 64 * 1024;
    await eventually("the proxy holds a part of each response", async () => isStalled());
    expect(await (await fetch(`${url}/shared/small`)).text()).toBe("small");
    for (const socket of idle) socket.destroy();
  });
});
