import { openSession } from "../../connection/session.ts";
import { defineCommand } from "../../program/syntax.ts";

export const clusterInfoCommand = defineCommand("cluster-info", "print the address of the control plane")
  .kubectlConnected()
  .examples("agent cluster-info")
  .runs("non-destructive", async (io, options) => {
    const { client, upstream, server } = await openSession(io, options);
    await client.raw("/api"); // fails unless the server responds and accepts the credentials
    io.out(`Kubernetes control plane is running at ${upstream?.current ?? server}\n\n`);
    io.out('To check its health, run "agent status".\n');
  });
