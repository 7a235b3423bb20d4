/** Kills a container's process directly, and waits for the kubelet to restart it. */
import { readdirSync, readFileSync } from "node:fs";
import type { Pod } from "#api/types/core.v1.ts";
import type { AgentCli } from "./cluster.ts";
import { dim, secondsSince, waitFor } from "./terminal.ts";

export async function killOneContainer(agent: AgentCli): Promise<void> {
  const { items } = JSON.parse(await agent.read(["get", "pods", "-l", "app=web", "-o", "json"])) as { items: Pod[] };
  const { name = "", uid = "" } = items[0]!.metadata;
  const pid = findProcess(uid);
  console.log(dim(`$ kill -9 ${pid}    # the server in ${name}`));
  const killedMs = performance.now();
  process.kill(pid, "SIGKILL");
  await waitFor("the container runs again", async () => {
    const { status } = JSON.parse(await agent.read(["get", "pod", name, "-o", "json"])) as Pod;
    return status?.containerStatuses?.some(({ restartCount, ready }) => restartCount > 0 && ready);
  });
  console.log(`The container was ready again after ${secondsSince(killedMs)}.`);
}

/** Finds the `agent hello` process in the pod's cgroup. */
function findProcess(podUid: string): number {
  for (const entry of readdirSync("/proc")) {
    if (!/^\d+$/.test(entry)) continue;
    try {
      const inPod = readFileSync(`/proc/${entry}/cgroup`, "utf8").includes(podUid);
      if (inPod && readFileSync(`/proc/${entry}/cmdline`, "utf8").split("\0").includes("hello")) return Number(entry);
    } catch {
      continue; // The process has exited.
    }
  }
  throw new Error(`no process found in the cgroup of pod ${podUid}`);
}
