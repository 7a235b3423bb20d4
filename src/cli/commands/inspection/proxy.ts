/** `agent proxy`: serves the API on a local port, without TLS and with the kubeconfig's credentials. */
import { once } from "node:events";
import { parseIntegerFlag } from "../../arguments/whole-number.ts";
import { openSession } from "../../connection/session.ts";
import { startApiProxy } from "../../dashboard/local-server.ts";
import { defineCommand } from "../../program/syntax.ts";

export const proxyCommand = defineCommand(
  "proxy",
  "serve the API on a local port, without authentication",
  "Serve the API on 127.0.0.1 until interrupted. Every user of this machine can then use it with your permissions.",
)
  .optionWithDefault("-p, --port <number>", "local port, or 0 for a free one (default: 8001)", "8001")
  .kubectlConnected()
  .examples("agent proxy --port 8080")
  .runs("non-destructive", async (io, options) => {
    const port = parseIntegerFlag("--port", options.port, { max: 65_535 });
    const { server, upstream } = await openSession(io, options);
    const listener = startApiProxy({ server, upstream: upstream!, port });
    io.out(`Starting to serve on 127.0.0.1:${listener.port}\n`);
    if (!io.signal.aborted) await once(io.signal, "abort");
    await listener.stop(true);
  });
