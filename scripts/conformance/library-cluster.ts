/** Starts the cluster under test with `@kubun/cluster`. Its simulated containers imitate the specs' images. */
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { type Image, startCluster } from "#cmd/library/node.ts";
import { toolboxImage } from "#playground/shell/images.ts";
import { bringLoopbackUp } from "../loopback.ts";
import type { Cluster, ClusterOptions } from "./cluster.ts";

export async function startLibraryCluster({
  nodes,
  results,
}: Pick<ClusterOptions, "nodes" | "results">): Promise<Cluster> {
  bringLoopbackUp();
  const cluster = await startCluster({
    nodes,
    defaultImage: imitation,
    images: { "webserver:404": "missing", "foo:non-existent": "missing" },
  });
  const kubeconfig = join(results, "kubeconfig");
  copyFileSync((await cluster.listen()).kubeconfigPath, kubeconfig);
  return {
    kubeconfig,
    crashed: () =>
      cluster.clock.advance(0).then(
        () => [],
        () => ["the library"],
      ),
    [Symbol.asyncDispose]: () => cluster.stop(),
  };
}

/**
 * The playground's shell emulates busybox and shell commands. Any other command responds with its host name, as agnhost
 * does.
 */
const imitation: Image = (container) => {
  const [binary = ""] = container.command;
  if (/^(\/bin\/)?(sh|sleep|true|false)$/.test(binary) || container.image.includes("/busybox:"))
    return toolboxImage(container);
  // The StatefulSet specs toggle a pod's readiness by moving the probed file to /tmp and back.
  let isMoved = false;
  container.onExec((command) => {
    const [, source] = /mv -v (\S+)/.exec(command.join(" ")) ?? [];
    if (source) isMoved = !source.startsWith("/tmp/");
    return { exitCode: 0 };
  });
  return container.serve("any", () => new Response(container.env["HOSTNAME"], { status: isMoved ? 404 : 200 }));
};
