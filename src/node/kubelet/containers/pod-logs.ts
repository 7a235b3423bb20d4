/**
 * Logs of containers on disk. Log collectors (Fluent Bit, Promtail, Vector, Filebeat) read them in `/var/log/pods`, or in
 * `/var/log/containers`, where the names of symbolic links tell pod, namespace and container.
 */
import { basename, dirname } from "node:path/posix";
import type { Container, Pod } from "#api/types/core.v1.ts";
import type { ContainerStatus } from "#node/runtime/index.ts";
import type { KubeletHost } from "../host.ts";
import { podLogDirectory } from "./container-config.ts";

export interface PodLogs {
  /** `keptMs` says how long the logs of a removed pod stay, so that collectors can read the last lines. */
  readonly keptMs: number;
  /** Makes the link to the log of a container that has started. */
  link(pod: Pod, container: Container, of: Pick<ContainerStatus, "id" | "attempt">): Promise<void>;
  /** Also removes what rotation has left. */
  removeContainer(pod: Pod, container: Pick<ContainerStatus, "id" | "name" | "attempt">): Promise<void>;
  removePod(uid: string): Promise<void>;
}

const collectedMs = 60_000;

/** Only logs in a folder called `pods` get links and stay for a while: collectors look nowhere else. */
export function createPodLogs(host: KubeletHost, root: string): PodLogs {
  const isCollected = basename(root) === "pods";
  const links = `${dirname(root)}/containers`;
  const linkOf = ({ metadata }: Pod, container: string, id: string): string =>
    `${links}/${metadata.name}_${metadata.namespace}_${container}-${id}.log`;
  return {
    keptMs: isCollected ? collectedMs : 0,
    async link(pod, { name }, { id, attempt }) {
      if (!isCollected) return;
      await host.link(linkOf(pod, name!, id), `${podLogDirectory(root, pod)}/${name}/${attempt}.log`);
    },
    async removeContainer(pod, { id, name, attempt }) {
      if (isCollected) await host.removeTree(linkOf(pod, name, id));
      const directory = `${podLogDirectory(root, pod)}/${name}`;
      const log = `${attempt}.log`;
      const rotated = `${attempt}.log.`;
      for (const file of await host.list(directory)) {
        if (file === log || file.startsWith(rotated)) await host.removeTree(`${directory}/${file}`);
      }
    },
    async removePod(uid) {
      for (const directory of await host.list(root)) {
        const [namespace, pod, owner] = directory.split("_");
        if (owner !== uid) continue;
        await host.removeLinks(links, { prefix: `${pod}_${namespace}_`, target: `${root}/${directory}/` });
        await host.removeTree(`${root}/${directory}`);
      }
    },
  };
}
