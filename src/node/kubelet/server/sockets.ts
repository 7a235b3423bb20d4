/** Serves the sockets of `socketPaths`. Only root can reach them. */
import { existsSync, mkdirSync, readdirSync, rmdirSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import type { Logger } from "#lib/base/index.ts";
import { listenGrpc } from "#lib/grpc/index.ts";
import { type SocketMethods, socketPaths } from "./socket-paths.ts";

/** `root` is the directory of drivers. A node without a socket still runs pods, so a failure is only logged. */
export function serveSockets(root: string, methods: SocketMethods, log: Logger): () => Promise<void> {
  const servers = Object.entries(socketPaths).flatMap(([name, relative]) => {
    const path = join(root, relative);
    try {
      // The folder stays, because running pods may have mounted it.
      mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
      // A device plugin registers again when its own socket disappears.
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
      log.warn("a socket of the kubelet is not served", { path, error });
      return [];
    }
  });
  return async () => void (await Promise.all(servers.map((server) => server.close())));
}

/** Other files of plugins stay. */
export function destroySockets(root: string): void {
  const folders = Object.values(socketPaths).map((relative) => dirname(join(root, relative)));
  for (const folder of folders.filter((each) => existsSync(each))) {
    removeSocketsIn(folder);
    if (readdirSync(folder).length === 0) rmdirSync(folder);
  }
}

function removeSocketsIn(folder: string): void {
  for (const entry of readdirSync(folder, { withFileTypes: true })) {
    if (entry.isSocket()) rmSync(join(folder, entry.name), { force: true });
  }
}
