/** `agent init cni`: forwards CNI's ADD to the agent that is starting the pod, and prints its response. */
import { readFileSync, writeSync } from "node:fs";

export interface CniAddRequest {
  readonly sandboxId: string;
  readonly netnsPath: string;
  readonly interfaceName: string;
  /** The plugin's standard input. */
  readonly config: string;
}

/** The socket exists only while an agent starts the pod, so all agents on a host can share one plugin. */
export const pluginSocketOf = (podUid: string): string => `/run/kubun/cni/${podUid}.sock`;

export async function runCniPlugin(): Promise<void> {
  const { CNI_CONTAINERID: sandboxId = "", CNI_NETNS: netnsPath = "", CNI_IFNAME = "", CNI_ARGS = "" } = process.env;
  const podUid = /(?:^|;)K8S_POD_UID=([\w-]*)/.exec(CNI_ARGS)?.[1] ?? "";
  const request: CniAddRequest = { sandboxId, netnsPath, interfaceName: CNI_IFNAME, config: readFileSync(0, "utf8") };
  const tryAgainLater = 11;
  const response = await fetch("http://cni/", {
    unix: pluginSocketOf(podUid),
    method: "POST",
    body: JSON.stringify(request),
  }).catch(() => Response.json({ code: tryAgainLater, msg: "no kubun agent is starting this pod" }, { status: 503 }));
  writeSync(1, await response.text());
  process.exit(response.ok ? 0 : 1);
}
