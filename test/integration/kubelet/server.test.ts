/** The kubelet's port with real sockets: TLS, logs, exec, attach, port-forward. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { createKubeletConnector } from "#apiserver/outbound/kubelet-connector.ts";
import { createSystemWorld } from "#lib/base/io.ts";
import { serveKubelet, type KubeletServer } from "#node/kubelet/io.ts";
import { SpdyConnection } from "#lib/spdy/index.ts";
import { createByteReader } from "#lib/base/index.ts";
import { encodeFrame } from "#lib/websocket/frames.ts";
import { createCa, issueCertificate } from "#lib/pki/index.ts";
import { type ByteStream, type ContainerScript } from "#node/runtime/index.ts";
import { startKubelet, type TestKubelet } from "./harness.ts";
import { until } from "../../support/eventually.ts";

const big = new Uint8Array(24 * 1024 * 1024).map((_, index) => (index * 31) ^ (index >> 8));

const script: ContainerScript = {
  output: ["one", "two", "three"],
  exec: (command, stdin) => {
    if (command[0] === "fail") return { exitCode: 3, stderr: "broken\n" };
    if (command[0] === "cat") return { exitCode: 0, stdout: stdin };
    return { exitCode: 0, stdout: `${command.join(" ")}\n` };
  },
  listen: {
    8080: (request) => new TextEncoder().encode(`echo ${new TextDecoder().decode(request)}`),
    9090: () => big,
  },
};

let t: TestKubelet;
let server: KubeletServer;
let identity: { readonly ca: string; readonly cert: string; readonly key: string };

beforeAll(async () => {
  const validity = { nowMs: Date.now(), validDays: 1 };
  const authority = await createCa({ commonName: "kubelets", ...validity });
  const own = await issueCertificate(authority, {
    commonName: "system:node:node-1",
    dnsNames: ["node-1"],
    ipAddresses: ["127.0.0.1"],
    usages: ["server"],
    ...validity,
  });
  const client = await issueCertificate(authority, { commonName: "kube-apiserver", usages: ["client"], ...validity });
  identity = { ca: authority.certificate, cert: client.certificate, key: client.key };
  t = await startKubelet({ simulation: { script: () => script } });
  server = await serveKubelet({
    world: createSystemWorld({ level: "error" }),
    api: t.kubelet.api,
    address: "127.0.0.1",
    port: 0,
    ...own,
    apiServerCa: authority.certificate,
    clientCa: authority.certificate,
  });
  await t.createPod("web", {});
  await t.untilPhase("web", "Running");
});

afterAll(async () => {
  await server.close();
  await t[Symbol.asyncDispose]();
});

const target = () => ({ nodeName: "node-1", address: "127.0.0.1", port: server.port });
const get = (path: string, signal?: AbortSignal) =>
  createKubeletConnector(identity).request(target(), path, signal ? { signal } : {});
const text = async (path: string) => (await get(path)).text();

interface Client {
  readonly socket: WebSocket;
  readonly messages: Uint8Array[];
  readonly closed: Promise<number>;
}

function open(path: string, protocols: string[]): Promise<Client> {
  const { ca, cert, key } = identity;
  const options = { protocols, tls: { ca, cert, key } } as unknown as string[];
  const socket = new WebSocket(`wss://127.0.0.1:${server.port}${path}`, options);
  socket.binaryType = "arraybuffer";
  const messages: Uint8Array[] = [];
  const closed = Promise.withResolvers<number>();
  socket.onmessage = ({ data }) => void messages.push(new Uint8Array(Buffer.from(data)));
  socket.onclose = ({ code }) => closed.resolve(code);
  return new Promise((resolve, reject) => {
    socket.onopen = () => resolve({ socket, messages, closed: closed.promise });
    socket.onerror = () => reject(new Error("refused"));
  });
}

/** Returns all data received on one channel. */
const channel = ({ messages }: Client, number: number): string =>
  messages
    .filter((message) => message[0] === number)
    .map((message) => new TextDecoder().decode(message.subarray(1)))
    .join("");

describe("logs", () => {
  test("are returned for a container, limited by the query parameters", async () => {
    const path = "/containerLogs/default/web/app";
    expect(await text(path)).toBe("one\ntwo\nthree\n");
    expect(await text(`${path}?tailLines=1`)).toBe("three\n");
    expect(await text(`${path}?tailLines=0`)).toBe("");
    expect(await text(`${path}?limitBytes=6`)).toBe("one\ntw");
    expect(await text(`${path}?timestamps=true&tailLines=1`)).toBe("2026-01-01T00:00:00.000000000Z three\n");
    expect(await text(`${path}?sinceTime=2030-01-01T00:00:00Z`)).toBe("");
  });

  test("are followed until the client disconnects", async () => {
    const { id } = (await t.runtime.listContainers())[0]!;
    const aborter = new AbortController();
    const response = await get("/containerLogs/default/web/app?follow=true&tailLines=1", aborter.signal);
    const reader = response.body!.getReader();
    expect(new TextDecoder().decode((await reader.read()).value)).toBe("three\n");
    t.runtime.log(id, "four");
    expect(new TextDecoder().decode((await reader.read()).value)).toBe("four\n");
    aborter.abort();
  });

  test("can be followed by hundreds of clients without holding up other requests", async () => {
    const aborter = new AbortController();
    const follow = async () => {
      const response = await get("/containerLogs/default/web/app?follow=true&tailLines=1", aborter.signal);
      response.text().catch(() => undefined);
      return response;
    };
    const followed = await Array.fromAsync({ length: 300 }, follow);
    expect([followed.at(-1)!.status, await text("/healthz")]).toEqual([200, "ok"]);
    aborter.abort();
  });

  test("return a descriptive error if missing", async () => {
    const missing = await get("/containerLogs/default/nope/app");
    expect([missing.status, await missing.text()]).toEqual([404, 'pod "nope" not found in namespace "default"\n']);
    expect((await get("/containerLogs/default/web/app?uid=former")).status).toBe(404);
    const previous = await get("/containerLogs/default/web/app?previous=true");
    expect([previous.status, await previous.text()]).toEqual([
      400,
      'previous terminated container "app" in pod "web" not found\n',
    ]);
    await t.createPod("stuck", { containers: [{ name: "app", image: "absent:1", imagePullPolicy: "Never" }] });
    await t.until(
      "stuck",
      (pod) => pod?.status?.containerStatuses?.[0]?.state?.waiting?.reason === "ErrImageNeverPull",
    );
    const waiting = await get("/containerLogs/default/stuck/app");
    expect([waiting.status, await waiting.text()]).toEqual([
      400,
      'container "app" in pod "stuck" is waiting to start: ErrImageNeverPull\n',
    ]);
  });
});

test("/run returns the command's output, or an error if it fails", async () => {
  const run = async (command: string) => {
    const path = `/run/default/web/app?cmd=${encodeURIComponent(command)}`;
    const answer = await createKubeletConnector(identity).request(target(), path, { method: "POST" });
    return [answer.status, await answer.text()];
  };
  expect(await run("echo  a b")).toEqual([200, "echo a b\n"]);
  expect(await run("fail")).toEqual([500, "broken\ncommand terminated with exit code 3\n"]);
  expect(await run("")).toEqual([400, "you must specify a command with the parameter cmd\n"]);
});

describe("exec", () => {
  const path = (command: readonly string[], options = "output=1&error=1") =>
    `/exec/default/web/app?${options}${command.map((each) => `&command=${encodeURIComponent(each)}`).join("")}`;

  test("returns output and a success status in each protocol", async () => {
    for (const protocol of ["v5.channel.k8s.io", "v4.channel.k8s.io"]) {
      const client = await open(path(["echo", "a b"]), [protocol, "channel.k8s.io"]);
      expect(client.socket.protocol).toBe(protocol);
      expect(await client.closed).toBe(1000);
      expect(channel(client, 1)).toBe("echo a b\n");
      expect(JSON.parse(channel(client, 3))).toEqual({ metadata: {}, status: "Success" });
    }
  });

  test.each([[["channel.k8s.io"]], [[]]])(
    "with protocols %j, only a failure is reported, as text",
    async (protocols) => {
      const clients = [await open(path(["echo"]), protocols), await open(path(["fail"]), protocols)];
      await Promise.all(clients.map(({ closed }) => closed));
      expect(clients.map((client) => channel(client, 3))).toEqual(["", "command terminated with exit code 3"]);
    },
  );

  test("supports the base64.channel.k8s.io subprotocol", async () => {
    const client = await open(path(["echo", "a"]), ["base64.channel.k8s.io"]);
    await client.closed;
    expect(client.messages.map((each) => new TextDecoder().decode(each))).toEqual(["1", `1${btoa("echo a\n")}`]);
  });

  test("accepts a long command", async () => {
    const word = "a".repeat(50_000);
    const client = await open(path(["echo", word]), ["v5.channel.k8s.io"]);
    await client.closed;
    expect(channel(client, 1)).toBe(`echo ${word}\n`);
  });

  test("reports the exit code", async () => {
    const client = await open(path(["fail"]), ["v5.channel.k8s.io"]);
    await client.closed;
    expect(channel(client, 2)).toBe("broken\n");
    expect(JSON.parse(channel(client, 3))).toEqual({
      metadata: {},
      status: "Failure",
      message: "command terminated with exit code 3",
      reason: "NonZeroExitCode",
      details: { causes: [{ reason: "ExitCode", message: "3" }] },
    });
  });

  test("forwards all of stdin to the process", async () => {
    const client = await open(path(["cat"], "stdin=true&stdout=true"), ["v5.channel.k8s.io"]);
    client.socket.send(Uint8Array.of(0, ...new TextEncoder().encode("hello ")));
    client.socket.send(Uint8Array.of(4, ...new TextEncoder().encode('{"Width":80,"Height":24}')));
    client.socket.send(Uint8Array.of(0, ...new TextEncoder().encode("world")));
    client.socket.send(Uint8Array.of(255, 0));
    await client.closed;
    expect(channel(client, 1)).toBe("hello world");
  });

  test("is rejected for an unknown container, a missing command or an unknown protocol", async () => {
    const refusal = async (where: string, protocol = "v5.channel.k8s.io") => {
      const headers = new Headers({
        Upgrade: "websocket",
        "Sec-WebSocket-Key": "dGhlIHNhbXBsZSBub25jZQ==",
        "Sec-WebSocket-Version": "13",
        "Sec-WebSocket-Protocol": protocol,
      });
      const answer = await createKubeletConnector(identity).upgrade(target(), where, headers);
      return answer instanceof Response ? `${answer.status} ${(await answer.text()).trim()}` : "accepted";
    };
    expect(await refusal("/exec/default/nope/app?output=1&command=a")).toBe(
      '404 pod "nope" not found in namespace "default"',
    );
    expect(await refusal("/exec/default/web/app?output=1&command=a&uid=former")).toStartWith('404 pod "web" not found');
    expect(await refusal("/exec/default/web/nope?output=1&command=a")).toBe('404 container not found ("nope")');
    expect(await refusal("/exec/default/web/app?output=1")).toStartWith("400 you must specify at least 1 command");
    expect(await refusal("/exec/default/web/app?command=a")).toStartWith("400 you must specify at least 1 of stdin");
    expect(await refusal(path(["a"]), "v9.channel.k8s.io")).toStartWith("400 unable to upgrade");
    const plain = await get(path(["a"]));
    expect(plain.status).toBe(400);
  });
});

async function upgrade(path: string, protocol: string): Promise<SpdyConnection> {
  const headers = new Headers({ Upgrade: "SPDY/3.1", "X-Stream-Protocol-Version": protocol });
  const answer = await createKubeletConnector(identity).upgrade(target(), path, headers);
  if (answer instanceof Response) throw new Error(`refused: ${await answer.text()}`);
  expect(answer.headers.get("X-Stream-Protocol-Version")).toBe(protocol);
  return new SpdyConnection(answer.stream, { role: "client", onStream: () => undefined });
}

test("exec and port-forward work over SPDY without WebSocket, as with older versions of kubectl", async () => {
  const exec = await upgrade("/exec/default/web/app?input=1&output=1&command=cat", "v4.channel.k8s.io");
  const error = await exec.open({ streamtype: "error" });
  const stdin = await exec.open({ streamtype: "stdin" });
  const stdout = await exec.open({ streamtype: "stdout" });
  const output = new Response(stdout.readable).text();
  const status = new Response(error.readable).json();
  await stdin.write(new TextEncoder().encode("through spdy"));
  await stdin.end();
  expect(await output).toBe("through spdy");
  expect(await status).toEqual({ metadata: {}, status: "Success" });
  await exec.close();

  const forward = await upgrade("/portForward/default/web", "portforward.k8s.io");
  const problem = await forward.open({ streamtype: "error", port: "8080", requestid: "0" });
  await problem.end();
  const data = await forward.open({ streamtype: "data", port: "8080", requestid: "0" });
  await data.write(new TextEncoder().encode("x"));
  await data.end();
  expect(await new Response(data.readable).text()).toBe("echo x");
  await forward.close();
});

test.each(["resize", "stderr"])("exec with a TTY starts when the last SPDY stream is %s", async (last) => {
  const exec = await upgrade("/exec/default/web/app?output=1&error=1&tty=1&command=hello", "v4.channel.k8s.io");
  const error = await exec.open({ streamtype: "error" });
  const stdout = await exec.open({ streamtype: "stdout" });
  await exec.open({ streamtype: last });
  expect(await new Response(stdout.readable).text()).toContain("hello");
  expect(await new Response(error.readable).json()).toEqual({ metadata: {}, status: "Success" });
  await exec.close();
});

test("attach streams the output of the container", async () => {
  await t.createPod("attached", {});
  await t.untilPhase("attached", "Running");
  const client = await open("/attach/default/attached/app?stdout=true", ["v5.channel.k8s.io"]);
  const sandbox = (await t.runtime.listSandboxes()).find(({ podName }) => podName === "attached")!;
  const { id } = (await t.runtime.listContainers()).find(({ sandboxId }) => sandboxId === sandbox.id)!;
  t.runtime.log(id, "hello");
  await t.eventually(() => channel(client, 1) === "hello\n");
  t.runtime.exit(id, 0);
  expect(await client.closed).toBe(1000);
  expect(JSON.parse(channel(client, 3))).toEqual({ metadata: {}, status: "Success" });
});

test("attach closes on client stdin EOF if the container keeps stdin open", async () => {
  const client = await open("/attach/default/web/app?stdin=true&stdout=true", ["v5.channel.k8s.io"]);
  client.socket.send(Uint8Array.of(255, 0));
  expect(await client.closed).toBe(1000);
  expect(JSON.parse(channel(client, 3))).toEqual({ metadata: {}, status: "Success" });
});

describe("port-forward", () => {
  async function connect() {
    const spdy = new SpdyConnection(await tunnel("/portForward/default/web"), {
      role: "client",
      onStream: () => undefined,
    });
    let requests = 0;
    return {
      close: () => spdy.close(),
      async dial(port: number) {
        const requestid = String(requests++);
        const error = await spdy.open({ streamtype: "error", port: String(port), requestid });
        await error.end();
        const data = await spdy.open({ streamtype: "data", port: String(port), requestid });
        return { error, data };
      },
    };
  }

  /** Opens a WebSocket. Bun's own client rejects kubectl's subprotocol, because it contains a slash. */
  async function tunnel(path: string): Promise<ByteStream> {
    const protocol = "SPDY/3.1+portforward.k8s.io";
    const headers = new Headers({
      Upgrade: "websocket",
      "Sec-WebSocket-Key": "dGhlIHNhbXBsZSBub25jZQ==",
      "Sec-WebSocket-Version": "13",
      "Sec-WebSocket-Protocol": protocol,
    });
    const answer = await createKubeletConnector(identity).upgrade(target(), path, headers);
    if (answer instanceof Response) throw new Error(`refused: ${await answer.text()}`);
    expect(answer.headers.get("Sec-WebSocket-Protocol")).toBe(protocol);
    expect(answer.headers.get("Sec-WebSocket-Accept")).toBe("s3pPLMBiTxaQ9kYGzzhZRbK+xOo=");
    const reader = createByteReader(answer.stream.readable);
    const writer = answer.stream.writable.getWriter();
    const binary = 2;
    return {
      readable: new ReadableStream({
        async pull(controller) {
          const [opcode = 0x88, length = 0] = (await reader.read(2)) ?? [];
          if (opcode === 0x88) return controller.close();
          const size =
            length < 126
              ? length
              : Buffer.from((await reader.read(length === 126 ? 2 : 8))!).readUIntBE(
                  length === 126 ? 0 : 2,
                  length === 126 ? 2 : 6,
                );
          controller.enqueue(await reader.read(size));
        },
      }),
      writable: new WritableStream({
        write: (chunk) => writer.write(encodeFrame(binary, chunk, Uint8Array.of(1, 2, 3, 4))),
      }),
    };
  }

  test("forwards concurrent connections", async () => {
    const forward = await connect();
    const answers = await Promise.all(
      ["a", "b", "c"].map(async (word) => {
        const { data, error } = await forward.dial(8080);
        await data.write(new TextEncoder().encode(word));
        await data.end();
        return [await new Response(data.readable).text(), await new Response(error.readable).text()];
      }),
    );
    expect(answers).toEqual([
      ["echo a", ""],
      ["echo b", ""],
      ["echo c", ""],
    ]);
    await forward.close();
  });

  test("works over WebSocket, with one channel pair per port", async () => {
    const client = await open("/portForward/default/web?port=8080&port=1234", [
      "v5.channel.k8s.io",
      "v4.channel.k8s.io",
    ]);
    expect(client.socket.protocol).toBe("v4.channel.k8s.io");
    client.socket.send(Uint8Array.of(0, ...new TextEncoder().encode("hello")));
    await until(() => channel(client, 0).endsWith("hello") && channel(client, 3).length > 2);
    const numberOf = (port: number) => String.fromCharCode(port & 0xff, port >> 8);
    const bytes = (number: number) =>
      Buffer.concat(client.messages.filter((each) => each[0] === number).map((each) => each.subarray(1))).toString(
        "latin1",
      );
    expect(bytes(0)).toBe(`${numberOf(8080)}echo hello`);
    expect(bytes(1)).toBe(numberOf(8080));
    expect(bytes(3)).toStartWith(`${numberOf(1234)}error forwarding port 1234 to pod`);
    client.socket.close();
    await client.closed;
  });

  test("reports why it cannot connect", async () => {
    const forward = await connect();
    const { error } = await forward.dial(1234);
    expect(await new Response(error.readable).text()).toContain("error forwarding port 1234 to pod");
    await forward.close();
  });

  test("transfers large payloads", async () => {
    const forward = await connect();
    const { data } = await forward.dial(9090);
    await data.write(Uint8Array.of(1));
    await data.end();
    const received = new Uint8Array(await new Response(data.readable).arrayBuffer());
    expect(received.length).toBe(big.length);
    expect(Bun.hash(received)).toBe(Bun.hash(big));
    await forward.close();
  });
});

test("new certificates, even from another CA, are used immediately and close no connection", async () => {
  const aborter = new AbortController();
  const followed = await get("/containerLogs/default/web/app?follow=true&tailLines=1", aborter.signal);
  const reader = followed.body!.getReader();
  await reader.read();

  const validity = { nowMs: Date.now(), validDays: 1 };
  const next = await createCa({ commonName: "kubelets@2", ...validity });
  const names = { commonName: "system:node:node-1", dnsNames: ["node-1"], ipAddresses: ["127.0.0.1"] };
  const serving = await issueCertificate(next, { ...names, usages: ["server"], ...validity });
  const client = await issueCertificate(next, { commonName: "kube-apiserver", usages: ["client"], ...validity });
  const codeOf = async (tls: typeof identity) => {
    const response = await createKubeletConnector(tls).request(target(), "/containerLogs/default/web/app", {
      headers: { connection: "close" },
    });
    return response.status;
  };
  const trusted = identity.ca + next.certificate;
  server.reload({ ...serving, apiServerCa: trusted, clientCa: trusted });
  expect(await codeOf({ ...identity, ca: next.certificate })).toBe(200);
  expect(await codeOf({ ca: next.certificate, cert: client.certificate, key: client.key })).toBe(200);
  server.reload({ ...serving, apiServerCa: next.certificate, clientCa: next.certificate });
  expect(await codeOf({ ...identity, ca: next.certificate })).toBe(401);

  const waiting = reader.read();
  aborter.abort();
  await expect(waiting).rejects.toThrow();
});
