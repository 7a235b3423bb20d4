/**
 * The admin socket server. It listens on `<data-dir>/agent.sock` (mode 0600) and serves `POST /<method>` with packed
 * bodies.
 */
import { chmodSync, rmSync } from "node:fs";
import { createRouter, type RouteHandler } from "#lib/router/index.ts";
import { errorMessage } from "#lib/base/index.ts";
import { rotationMethods } from "./credential-rotation.ts";
import { adminResponseFormat, adminRequestFormat, adminSocketPath } from "./format.ts";
import { type AdminSocketNode, adminMethods, agentStartingMessage } from "./methods.ts";

export interface AdminSocketServer {
  /**
   * Serves subsequent requests from `node`, which gains methods as startup proceeds. Returns a function that restores
   * the previously served `AdminSocketNode`.
   */
  offer(node: AdminSocketNode): () => void;
  close(): Promise<void>;
}

/** Grace period for in-flight responses when the socket closes. */
const lastAnswerMs = 300;

interface AdminRequest {
  readonly node: AdminSocketNode;
  readonly request: Request;
}

type Method = (node: AdminSocketNode, request: unknown) => Promise<unknown>;

const servedWhileStarting = new Set<unknown>([adminMethods.status, adminMethods.useServers, adminMethods.stopPods]);

const handlerOf =
  (method: Method): RouteHandler<AdminRequest> =>
  async ({ node, request }) => {
    try {
      if (node.isStarting && !servedWhileStarting.has(method)) throw new Error(agentStartingMessage);
      const answer = await method(node, adminRequestFormat.unpack(new Uint8Array(await request.arrayBuffer())));
      return new Response(adminResponseFormat.pack(answer));
    } catch (error) {
      return new Response(errorMessage(error), { status: 500 });
    }
  };

const route = createRouter(
  Object.fromEntries(
    Object.entries({ ...adminMethods, ...rotationMethods }).map(([name, method]) => [
      `POST /${name}`,
      handlerOf(method as Method),
    ]),
  ),
  () => new Response("the agent does not support this request; it may be running a different version", { status: 404 }),
);

export function serveAdminSocket(dataDirectory: string, initial: AdminSocketNode): AdminSocketServer {
  let node = initial;
  const unix = adminSocketPath(dataDirectory);
  rmSync(unix, { force: true });
  const server: Bun.Server<undefined> = Bun.serve({
    unix,
    fetch(request) {
      // Pulling an image can take longer than the idle timeout.
      server.timeout(request, 0);
      return route(request, { node, request });
    },
  });
  chmodSync(unix, 0o600);
  return {
    offer(next) {
      const previous = node;
      node = next;
      return () => {
        node = previous;
      };
    },
    async close() {
      // `agent leave` stops the agent but still needs the response.
      await Promise.race([server.stop(), new Promise((resolve) => setTimeout(resolve, lastAnswerMs))]);
      await server.stop(true);
      rmSync(unix, { force: true });
    },
  };
}
