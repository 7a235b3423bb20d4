/** Host paths: the directories and files on nodes that pods mount. */
import { containersOf } from "#api/meta/workloads.ts";
import type { PersistentVolume, PodSpec } from "../../types/core.v1.ts";

export interface HostMount {
  /** Absolute and normalized, with the `subPath` of the mount. */
  readonly path: string;
  readonly isWritable: boolean;
}

/** A snapshot of a single file is a directory that contains the file under this name. */
export const savedFileName = "file";

/** Like `isWithin` of lib/base, which the problem rules cannot import because they are bundled for browsers on their own. */
export const isInDirectory = (path: string, directory: string): boolean =>
  `${path}/`.startsWith(directory === "/" ? directory : `${directory}/`);

/** Directories that node agents mount. They hold host state, not application data. */
const systemDirectories = `
  /boot /dev /lib /lib64 /proc /run /sys /usr/lib /usr/libexec /usr/src /var/lock /var/log /var/run
  /etc/cdi /etc/cni /etc/containerd /etc/iscsi /etc/kubernetes /etc/ssl /etc/systemd /etc/udev /opt/cni
  /var/lib/calico /var/lib/cilium /var/lib/cni /var/lib/containerd /var/lib/docker /var/lib/iscsi /var/lib/kubelet`
  .trim()
  .split(/\s+/);
const systemRoots =
  /^\/(|bin|etc|sbin|usr|usr\/s?bin|var|var\/lib|etc\/(localtime|timezone|machine-id|os-release|hostname|hosts))$/;
const driverDirectories = /\/kubelet\/(device-plugins|logs|plugins|plugins_registry|pod-resources|pods)(\/|$)/;
const specialTypes: ReadonlySet<string> = new Set(["Socket", "CharDevice", "BlockDevice"]);

/** Docker's volumes, removable disks and projects, which lie in system directories. */
const applicationTrees = /^\/(var\/lib\/docker\/volumes\/|run\/media\/|usr\/src\/(?!linux|kernels))./;

export const isSystemPath = (path: string): boolean =>
  systemRoots.test(path) ||
  driverDirectories.test(path) ||
  /\.sock(et)?$/.test(path) ||
  (systemDirectories.some((directory) => isInDirectory(path, directory)) && !applicationTrees.test(path));

/** Trees that the kernel or a known node agent manages, and whose symlinks lead elsewhere by design. */
const agentTrees = [
  /^\/(proc|sys|dev\/(block|char|disk|mapper)|(usr\/)?lib\/modules|etc\/(ssl\/certs|systemd)|opt\/cni)(\/|$)/,
  /^\/var\/log\/(containers|journal|pods)(\/|$)/,
  /^\/(run|var\/run|var\/lib)\/(calico|cilium|containerd|flannel|netns|systemd|udev)(\/|$)/,
  driverDirectories,
];

/** Narrower than `isSystemPath`: false for an application's directory in a system directory, such as /var/log/app. */
export const isNodeAgentPath = (path: string): boolean =>
  systemRoots.test(path) || systemDirectories.includes(path) || agentTrees.some((tree) => tree.test(path));

/** PATH_MAX. No container can mount a longer path, but a template can repeat one for thousands of mounts. */
const pathLengthMax = 4096;

/** Returns the host paths that the containers mount, without sockets, devices and system paths. */
export function hostMountsOf(spec: PodSpec | undefined): readonly HostMount[] {
  const volumes =
    spec?.volumes?.filter(
      ({ hostPath }) => hostPath && !specialTypes.has(hostPath.type ?? "") && hostPath.path.length <= pathLengthMax,
    ) ?? [];
  if (volumes.length === 0) return [];
  const roots = new Map(volumes.map(({ name, hostPath }) => [name, hostPath!.path]));
  return containersOf(spec)
    .flatMap(({ volumeMounts = [] }) => volumeMounts.filter(({ name }) => roots.has(name)))
    .map(({ name, subPath = "", readOnly }) => ({
      path: normalizeHostPath(`${roots.get(name)}/${subPath}`),
      isWritable: !readOnly,
    }))
    .filter(({ path }) => !isSystemPath(path));
}

/** Returns the absolute path without `.`, `..`, and repeated or trailing slashes. */
export function normalizeHostPath(path: string): string {
  const segments: string[] = [];
  for (const segment of path.split("/")) {
    if (segment === "..") segments.pop();
    else if (segment !== "" && segment !== ".") segments.push(segment);
  }
  return `/${segments.join("/")}`;
}

/** Returns true if one path contains the other. */
export const pathsOverlap = (a: string, b: string): boolean => isInDirectory(a, b) || isInDirectory(b, a);

export const hostPathId = (nodeName: string, path: string): string => `${nodeName}:${path}`;

/**
 * Shell-quotes a path or an ID for a command that we suggest to the user. Paths come from tenants' pods and are untrusted.
 */
/** Parses `NODE:/PATH`. The node may be `*`. Returns undefined for any other text, such as an NFS share. */
export function parseHostPathId(id: string): { readonly nodeName: string; readonly path: string } | undefined {
  const [, nodeName, path] = /^([a-z0-9.-]+|\*):(\/(?!\/).*)$/s.exec(id) ?? [];
  return nodeName === undefined ? undefined : { nodeName, path: normalizeHostPath(path!) };
}

/** Returns the directory of a `hostPath` or `local` volume, or undefined for a device and for all other types. */
export function hostPathOfVolume({ spec }: PersistentVolume): string | undefined {
  const path = (spec?.hostPath ?? spec?.local)?.path;
  return path === undefined || isInDirectory(path, "/dev") ? undefined : normalizeHostPath(path);
}

/** A `Special` path is a socket, a device or a pipe. */
export type PathInspection =
  | { readonly type: "Directory" | "File" | "Special" | "Missing" }
  | { readonly type: "Unusable"; readonly reason: string };

/** A host path that a kubelet restores from a backup. */
export interface HostPathTarget {
  readonly path: string;
  readonly isFile: boolean;
  readonly sizeBytes: number;
  /** Existing files at the path are renamed with this suffix. If absent, they are kept and nothing is restored. */
  readonly asideSuffix?: string;
  /** The files come from another path or a claim, so `path` does not take over that directory's owner and mode. */
  readonly isElsewhere?: boolean;
  /** Paths, relative to `path`, that pods mount. No symlink in the snapshot may lead them out of `path`. */
  readonly mountPoints: readonly string[];
}
