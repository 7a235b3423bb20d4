/**
 * Manages container log files. Log collectors (Fluent Bit, Promtail, Vector, Filebeat) read them from `/var/log/pods`,
 * or through the symlinks in `/var/log/containers`, whose names encode the pod, namespace and container.
 */
import { basename, dirname } from "node:path/posix";
import type { Container, Pod } from "#api/types/core.v1.ts";
import type { ContainerStatus, SandboxStatus } from "#node/runtime/index.ts";
import type { KubeletHost } from "../host.ts";
import { podLogDirectory } from "./container-config.ts";

export interface PodLogs {
  /** How long a removed pod's logs are retained, so that collectors can read the last lines. */
  readonly keptMs: number;
  /** Creates the log symlink for a started container. */
  link(pod: Pod, container: Container, of: Pick<ContainerStatus, "id" | "attempt">): Promise<void>;
  /** Removes the container's log, including rotated files. */
  removeContainer(pod: Pod, container: Pick<ContainerStatus, "id" | "name" | "attempt">): Promise<void>;
  removePod(uid: string): Promise<void>;
}

/** One instance of a container. */
export interface ContainerRun {
  readonly sandbox: SandboxStatus;
  readonly container: ContainerStatus;
  /** The log in CRI format. Docker and the simulated runtime write no such file. */
  readonly logPath: string;
}

const collectedMs = 60_000;

/** Symlinks and retention apply only if `root` is named `pods`, because collectors look nowhere else. */
export function createPodLogs(host: KubeletHost, root: string): PodLogs {
  const isCollected = basename(root) === "pods";
  const links = `${dirname(root)}/containers`;
  const linkOf = ({ metadata }: Pod, container: string, id: string): string =>
    `${links}/${metadata.name}_${metadata.namespace}_${container}-${id}.log`;
  return {
    keptMs: isCollected ? collectedMs : 0,
    async link(pod, { name }, { id, attempt }) {
      if (!isCollected) return;
      await host.link(linkOf(pod, name, id), `${podLogDirectory(root, pod)}/${name}/${attempt}.log`);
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
