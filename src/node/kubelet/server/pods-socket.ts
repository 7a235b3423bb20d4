/** The socket of the Pods API, where upstream's kubelet has it. Only root can reach it. */
import { mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { Logger } from "#lib/base/index.ts";
import { listenGrpc, type Method } from "#lib/grpc/index.ts";

/** `root` is the directory of drivers. A node without this socket still runs pods, so a failure is only logged. */
export function servePodsApi(root: string, methods: ReadonlyMap<string, Method>, log: Logger): () => Promise<void> {
  const path = join(folderOf(root), "pods-api.sock");
  try {
    // The folder stays, because running pods may have mounted it.
    mkdirSync(folderOf(root), { recursive: true, mode: 0o700 });
    rmSync(path, { force: true });
    return listenGrpc({ address: "", port: 0, path, tls: undefined, methods, log }).close;
  } catch (error) {
    log.info("the Pods API of the kubelet is not served", { path, error });
    return async () => undefined;
  }
}

export const destroyPodsSocket = (root: string): void => rmSync(folderOf(root), { recursive: true, force: true });

const folderOf = (root: string): string => join(root, "pods-api");
