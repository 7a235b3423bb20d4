/** A container's file system: its own files, plus its volumes, which are stored on the kubelet's host. */
import { resolve } from "node:path/posix";
import { isWithin } from "#lib/base/index.ts";
import type { InMemoryKubeletHost } from "#node/kubelet/index.ts";
import type { ContainerConfig } from "#node/runtime/index.ts";
import type { Container } from "../types.ts";

export function containerFiles(
  host: InMemoryKubeletHost,
  config: ContainerConfig,
): Pick<Container, "readFile" | "listFiles" | "writeFile" | "removeFile"> {
  const own = new Map<string, string>();
  const mounts = config.mounts
    .map((mount) => ({ ...mount, containerPath: resolve("/", mount.containerPath) }))
    .sort((a, b) => b.containerPath.length - a.containerPath.length);
  const locate = (given: string) => {
    const path = resolve("/", config.workingDirectory, given);
    const mount = mounts.find(({ containerPath }) => isWithin(path, containerPath));
    return { mount, path: mount ? mount.hostPath + path.slice(mount.containerPath.length) : path };
  };
  const put = (given: string, text: string | undefined) => {
    const { mount, path } = locate(given);
    if (mount ? mount.readOnly : config.security.readOnlyRootFilesystem)
      throw new Error(`${given}: read-only file system`);
    if (mount) host.put(path, text);
    else if (text === undefined) own.delete(path);
    else own.set(path, text);
  };
  return {
    readFile(given) {
      const { mount, path } = locate(given);
      return mount ? (host.files.get(path) ?? readProjected(host, path)) : own.get(path);
    },
    listFiles(given) {
      const { mount, path } = locate(given);
      const projected = () =>
        host.volumes.entries().flatMap(([directory, files]) => files.map((each) => `${directory}/${each.path}`));
      const paths = mount
        ? [...host.files.keys(), ...projected()]
        : [...own.keys(), ...mounts.map((each) => each.containerPath)];
      const prefix = path.replace(/\/?$/, "/");
      const names = paths
        .filter((each) => each.startsWith(prefix))
        .map((each) => each.slice(prefix.length).split("/")[0]);
      return [...new Set(names)].sort();
    },
    writeFile: put,
    removeFile: (given) => put(given, undefined),
  };
}

function readProjected({ volumes }: InMemoryKubeletHost, path: string): string | undefined {
  const [directory, files] = volumes.entries().find(([each]) => isWithin(path, each)) ?? [];
  const file = files?.find((each) => `${directory}/${each.path}` === path);
  return file && new TextDecoder().decode(file.content);
}
