/**
 * `agent port-forward`: forwards local ports to a pod. Each connection has its own tunnel (SPDY over WebSocket,
 * KEP-4006), so a slow connection does not block others, and the command survives a pod being replaced.
 */
import { once } from "node:events";
import { type AddressInfo, createServer, type Server, type Socket } from "node:net";
import { resourceReferences } from "#api/client/index.ts";
import type { Pod, Service } from "#api/types/core.v1.ts";
import { errorMessage, joinHostPort } from "#lib/base/index.ts";
import { SpdyConnection } from "#lib/spdy/index.ts";
import { resolveTargetPod } from "../../arguments/pod-target.ts";
import { parseIntegerFlag } from "../../arguments/whole-number.ts";
import { openSession, type Session } from "../../connection/session.ts";
import { describeError, UsageError } from "../../errors.ts";
import { oneLine } from "../../output/text.ts";
import { defineCommand, type OptionsOf } from "../../program/syntax.ts";
import type { Io } from "../../terminal/io.ts";

const syntax = defineCommand("port-forward <pod> [ports...]", "forward local ports to a pod")
  .usage("[flags] POD|TYPE/NAME [LOCAL:]REMOTE...")
  .option("--address <list>", "comma-separated local addresses to listen on (default: localhost)")
  .kubectlConnected()
  .examples(
    "agent port-forward web-1 8080",
    "agent port-forward svc/web 8080:80",
    "agent port-forward deploy/web :http",
  );

type Options = OptionsOf<typeof syntax>;

export const portForwardCommand = syntax.runs("non-destructive", portForward);

interface Target {
  readonly pod: Pod;
  readonly service: Service | undefined;
}

/** Runs until Ctrl-C. */
async function portForward(io: Io, word: string, specs: readonly string[], options: Options) {
  if (specs.length === 0) throw new UsageError("specify a port: agent port-forward deploy/web 8080:80");
  const session = await openSession(io, options);
  const quiet = { ...io, error: () => undefined, interactive: false };
  const first = await findTarget(quiet, session, word);
  io.detach();
  for (const spec of specs) {
    const [, local, remote = ""] = /^(?:(\d*):)?(.*)$/s.exec(spec)!;
    const podPort = podPortOf(first, remote);
    const wanted = local ?? (/^\d+$/.test(remote) ? remote : String(servicePortOf(first, remote)?.port ?? podPort));
    const port = parseIntegerFlag("the local port", wanted || "0", { max: 65_535 });
    const serve = async (socket: Socket, localPort: number) => {
      io.out(`Handling connection for ${localPort}\n`);
      try {
        const target = await findTarget(quiet, session, word);
        await forward(io, session, socket, { pod: target.pod, port: podPortOf(target, remote) });
      } catch (error) {
        if (!io.signal.aborted) io.error(`${oneLine(describeError(error))}\n`);
        socket.destroy();
      }
    };
    for (const { address, port: bound } of await listenOn(options.address ?? "localhost", port, serve)) {
      io.out(`Forwarding from ${joinHostPort(address, bound)} -> ${podPort}\n`);
    }
  }
  if (!io.signal.aborted) await once(io.signal, "abort");
}

async function findTarget(io: Io, session: Session, word: string): Promise<Target> {
  const pod = await resolveTargetPod(io, session, word);
  if (pod.status?.phase !== "Running") {
    throw new UsageError(`unable to forward port because pod is not running. Current status=${pod.status?.phase}`);
  }
  const name = /^(?:svc|services?)\/(.+)$/i.exec(word)?.[1];
  const { client, namespace } = session;
  return {
    pod,
    service: name === undefined ? undefined : await client.get(resourceReferences.services, { namespace, name }),
  };
}

function servicePortOf({ service }: Target, remote: string) {
  return service?.spec?.ports?.find(
    (each) => each.protocol === "TCP" && [each.name, String(each.port)].includes(remote),
  );
}

/** Resolves a port number or name. For a Service, `remote` refers to a Service port. */
function podPortOf(target: Target, remote: string): number {
  const { pod, service } = target;
  const port = service ? servicePortOf(target, remote)?.targetPort : remote;
  if (port === undefined)
    throw new UsageError(`Service ${service?.metadata.name} does not have a service port ${remote}`);
  if (/^\d*$/.test(String(port))) return parseIntegerFlag("the port", String(port), { min: 1, max: 65_535 });
  const named = pod.spec?.containers.flatMap(({ ports = [] }) => ports).find(({ name }) => name === port);
  if (named === undefined) throw new UsageError(`Pod '${pod.metadata.name}' does not have a named port '${port}'`);
  return named.containerPort;
}

/** `localhost` means both loopback addresses, although a machine may lack the IPv6 one. */
async function listenOn(list: string, wanted: number, serve: (socket: Socket, port: number) => Promise<void>) {
  const bound: AddressInfo[] = [];
  for (const name of list.split(",")) {
    for (const host of name === "localhost" ? ["127.0.0.1", "::1"] : [name]) {
      const port = bound[0]?.port ?? wanted;
      const server: Server = createServer({ allowHalfOpen: true, noDelay: true }, (socket) => {
        // `forward` handles the socket closing.
        socket.on("error", () => undefined);
        void serve(socket, (server.address() as AddressInfo).port);
      });
      try {
        await once(server.listen({ host, port }), "listening");
        bound.push(server.address() as AddressInfo);
      } catch (error) {
        if (name === "localhost" && host === "::1") continue;
        const advice = "choose another local port, or :PORT for a free one";
        throw new UsageError(`unable to listen on ${joinHostPort(host, port)}: ${errorMessage(error)}; ${advice}`, {
          cause: error,
        });
      }
    }
  }
  return bound;
}

async function forward(io: Io, session: Session, socket: Socket, { pod, port }: { pod: Pod; port: number }) {
  const path = `/api/v1/namespaces/${pod.metadata.namespace}/pods/${pod.metadata.name}/portforward`;
  const tunnel = await session.openSocket(path, "SPDY/3.1+portforward.k8s.io", io.signal);
  socket.once("close", tunnel.close);
  try {
    if (socket.destroyed) return;
    const bytes = {
      readable: streamOf(tunnel.messages),
      writable: new WritableStream({ write: tunnel.send }),
    };
    const connection = new SpdyConnection(bytes, { role: "client", onStream: () => undefined, endsWithReset: true });
    // The streams fail with the same error, so it is handled there.
    connection.closed.catch(() => undefined);
    const open = (streamtype: string) => connection.open({ streamtype, port: String(port), requestid: "0" });
    const errors = await open("error");
    const data = await open("data");
    await errors.end();
    let written: Promise<unknown> = Promise.resolve();
    socket.on("data", (chunk: Buffer) => {
      socket.pause();
      // After the pod has closed the connection, input is dropped.
      written = data
        .write(chunk)
        .catch(() => undefined)
        .then(() => socket.resume());
    });
    const endInput = () => void written.then(() => data.end()).catch(() => undefined);
    // A client that sends nothing may have closed its side while the tunnel was being opened.
    if (socket.readableEnded) endInput();
    else socket.once("end", endInput);
    const copyOutput = async () => {
      for await (const chunk of data.readable) await new Promise((resolve) => socket.write(chunk, resolve));
    };
    const [message] = await Promise.all([new Response(errors.readable).text(), copyOutput()]);
    if (message !== "") throw new UsageError(message);
    socket.end(() => socket.destroy());
  } catch (error) {
    // Errors are expected if the client disconnected first.
    if (!socket.destroyed) throw error;
  } finally {
    tunnel.close();
  }
}

function streamOf(messages: AsyncIterable<Uint8Array>): ReadableStream<Uint8Array> {
  const iterator = messages[Symbol.asyncIterator]();
  const pull = async (controller: ReadableStreamDefaultController<Uint8Array>) => {
    const { done, value } = await iterator.next();
    if (done) controller.close();
    else controller.enqueue(value);
  };
  return new ReadableStream({ pull }, { highWaterMark: 0 });
}
