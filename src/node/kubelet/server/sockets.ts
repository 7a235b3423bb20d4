/** Serves the sockets in `socketPaths`. Only root can connect to them. */
import { existsSync, mkdirSync, readdirSync, rmdirSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import type { ComponentProblem } from "#api/problems/index.ts";
import { errorMessage, type Logger } from "#lib/base/index.ts";
import { listenGrpc } from "#lib/grpc/index.ts";
import { type SocketMethods, socketPaths } from "./socket-paths.ts";

export interface ServedSockets extends AsyncDisposable {
  /** One problem for each socket that could not be opened. */
  readonly problems: readonly ComponentProblem[];
}

/** `root` is the driver directory. Never throws, because a node can run pods without these sockets. */
export function serveSockets(root: string, methods: SocketMethods, log: Logger): ServedSockets {
  const problems: ComponentProblem[] = [];
  const servers = Object.entries(socketPaths).flatMap(([name, relative]) => {
    const path = join(root, relative);
    try {
      // Keep an existing directory, because running pods may have mounted it.
      mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
      // Device plugins re-register when their own socket disappears.
      removeSocketsIn(dirname(path));
      return listenGrpc({
        address: "",
        port: 0,
        path,
        tls: undefined,
        methods: methods[name as keyof SocketMethods],
        log,
      });
    } catch (error) {
      problems.push({
        code: "NodeAgentDegraded",
        detail: `The socket ${path} is not served: ${errorMessage(error)}`,
        remedy: "Fix the cause or choose another --driver-dir, and restart the agent.",
      });
      return [];
    }
  });
  return {
    problems,
    [Symbol.asyncDispose]: async () => {
      await Promise.all(servers.map((server) => server.close()));
    },
  };
}

/** Removes the sockets, but leaves the plugins' other files. */
export function destroySockets(root: string): void {
  const directories = Object.values(socketPaths).map((relative) => dirname(join(root, relative)));
  for (const directory of directories.filter((each) => existsSync(each))) {
    removeSocketsIn(directory);
    if (readdirSync(directory).length === 0) rmdirSync(directory);
  }
}

function removeSocketsIn(directory: string): void {
  for (const entry of readdirSync(directory, { withFileTypes: true })) {
    if (entry.isSocket()) rmSync(join(directory, entry.name), { force: true });
  }
}
