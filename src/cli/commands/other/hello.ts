/**
 * `agent hello`: a small HTTP server for demos, probes and tests. It loads no other part of kubun, so it starts
 * quickly.
 */
import { hostname } from "node:os";
import { parseIntegerFlag } from "../../arguments/whole-number.ts";
import { UsageError } from "../../errors.ts";
import { defineCommand, type OptionsOf } from "../../program/syntax.ts";
import type { Io } from "../../terminal/io.ts";

const syntax = defineCommand(
  "hello",
  "run a small HTTP server, for demos and tests",
  "Run a small HTTP server. GET / returns {pod, message, version} as JSON, from the hostname, $MESSAGE and " +
    "$VERSION. /healthz returns 200, /slow?ms=N waits, and /exit?code=N exits. SIGTERM drains the server.",
)
  .option("--port <port>", "port to listen on (default: 8080)")
  .option("--drain-ms <ms>", "how long to keep accepting connections after SIGTERM (default: 1000)")
  .examples("MESSAGE=hi agent hello --port 8080");

type Options = OptionsOf<typeof syntax>;

export const helloCommand = syntax.runs("non-destructive", hello);

const slowMsMax = 60_000;

/** Serves until SIGTERM or SIGINT, then drains in-flight requests and returns. */
async function hello(io: Io, options: Options): Promise<void> {
  const port = parseIntegerFlag("--port", options.port ?? "8080", { max: 65_535 });
  const drainMs = parseIntegerFlag("--drain-ms", options.drainMs ?? "1000", { max: 3_600_000 });
  let draining = false;
  const server = serve(port, async (request) => {
    const response = await answer(new URL(request.url));
    if (draining) response.headers.set("Connection", "close");
    return response;
  });
  io.out(`hello from ${hostname()} on port ${server.port}\n`);
  const signal = await new Promise<string>((resolve) => {
    process.once("SIGTERM", () => resolve("SIGTERM"));
    process.once("SIGINT", () => resolve("SIGINT"));
  });
  draining = true;
  io.out(`${signal}: draining\n`);
  if (signal === "SIGTERM") await Bun.sleep(drainMs);
  await server.stop();
  io.out("drained\n");
}

function serve(port: number, fetch: (request: Request) => Promise<Response>): Bun.Server<undefined> {
  try {
    // Without a host name, the server listens on all addresses of both IP families.
    return Bun.serve({ port, idleTimeout: slowMsMax / 1000 + 10, fetch });
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    const reason = code === "EADDRINUSE" ? "another process is using it" : message;
    throw new UsageError(`the server cannot listen on port ${port}: ${reason}; choose another port with --port`, {
      cause: error,
    });
  }
}

async function answer(url: URL): Promise<Response> {
  switch (url.pathname) {
    case "/": {
      const { MESSAGE: message = "hello", VERSION: version = "" } = process.env;
      return Response.json({ pod: hostname(), message, version });
    }
    case "/healthz":
      return new Response("ok\n");
    case "/slow": {
      const sleptMs = Math.max(0, Math.min(Number(url.searchParams.get("ms") ?? 1000) || 0, slowMsMax));
      await Bun.sleep(sleptMs);
      return Response.json({ pod: hostname(), sleptMs });
    }
    case "/exit": {
      const code = Number(url.searchParams.get("code") ?? 0) || 0;
      setTimeout(() => process.exit(code), 20); // after the response is sent
      return new Response("bye\n");
    }
    default:
      return new Response("not found\n", { status: 404 });
  }
}
