/** Copies files and directories from the user's machine into immutable Secrets and ConfigMaps. */
import { basename, join, posix } from "node:path";
import type { Manifest } from "#api/index.ts";
import type { ConfigMap, Secret } from "#api/types/core.v1.ts";
import { errorMessage, isWithin } from "#lib/base/index.ts";
import { isWithinDirectory, portablePath } from "../load/local-paths.ts";
import type { FileStat } from "../model.ts";
import { configMetadata, type ServiceContext } from "./context.ts";
import { copiedFileVolumeName } from "./copied-files.ts";
import type { ConvertedMount } from "./mounts.ts";

/** Per mount. A Secret is limited to 1 MiB. */
export const uploadBytesMax = 1_000_000;
const uploadEntriesMax = 1000;
/** These differ between checkouts of the same commit. */
const skippedNames: ReadonlySet<string> = new Set([".git", ".DS_Store", "Thumbs.db", "__pycache__"]);

interface UploadedFile {
  /** Relative to the mount. Empty if the mount is this file. */
  readonly path: string;
  readonly mode: number;
  readonly content: Uint8Array;
}

/** Returns a read-only copy of a file or directory, or the reason why there can be none. */
export function uploadOf(context: ServiceContext, source: string, mountPath: string): ConvertedMount | string {
  let found: readonly UploadedFile[];
  try {
    found = readTree(context, source);
  } catch (error) {
    return errorMessage(error);
  }
  const copyName = copyNameOf(context, "secrets", source, mountPath);
  const [first] = found;
  if (first?.path === "")
    return { ...copyOf(context, "secrets", first.content, { mountPath, mode: first.mode }), copyName };
  const all = [...found, ...missingMountPointsOf(context, mountPath, found)];
  if (all.length === 0) return { mount: { mountPath, readOnly: true }, source: { emptyDir: {} } };
  const data = Object.fromEntries(all.map(({ content }, index) => [index, content.toBase64()]));
  // The top level of a Secret volume consists of symlinks, so the files go into a subdirectory.
  const items = all.map(({ path, mode }, index) => ({ key: String(index), path: `content/${path}`, mode }));
  const named = configMetadata(context, "files", [data, items], mountPath);
  const object: Manifest<Secret> = { apiVersion: "v1", kind: "Secret", ...named, data };
  const mount = { mountPath, subPath: "content", readOnly: true };
  return { mount, source: { secret: { secretName: named.metadata.name, items } }, object, copyName };
}

/** Reads nothing until it knows that the tree is small enough. */
function readTree({ files, directory, paths }: ServiceContext, root: string): readonly UploadedFile[] {
  const queue = [root];
  const stats = new Map<string, FileStat>();
  let bytes = 0;
  for (const path of queue) {
    const stat = files.stat(path);
    if (stat === undefined) throw new Error(`${path} does not exist`);
    const isOutside =
      path !== root &&
      files.escapes?.(path, root) &&
      (!isWithinDirectory(path, directory) || files.escapes(path, directory));
    if (isOutside || paths.writable.some((each) => files.escapes?.(path, each)))
      throw new Error(`${path} is a symlink that leaves its directory`);
    const names = files
      .list(path)
      .filter((name) => !skippedNames.has(name) && !paths.writable.includes(join(path, name)));
    if (stat.isFile) stats.set(path, stat);
    bytes += stat.isFile ? stat.sizeBytes : 0;
    if (bytes > uploadBytesMax || queue.length + names.length - 1 > uploadEntriesMax)
      throw new Error(`it exceeds the limit of ${uploadBytesMax / 1e6} MB and ${uploadEntriesMax} files`);
    queue.push(...names.sort().map((name) => join(path, name)));
  }
  return Array.from(stats, ([path, { permissions }]) => {
    const content = files.read(path)!;
    // Like Git, keep only the executable bit. Windows has none, so there it is set for scripts and ELF binaries.
    const start = String.fromCharCode(...content.subarray(0, 4));
    const isExecutable = permissions ? permissions.mode & 0o100 : start.startsWith("#!") || start === "\x7fELF";
    return { path: portablePath(root, path), content, mode: isExecutable ? 0o755 : 0o644 };
  });
}

/** The runtime cannot create a mount point in a read-only mount, and a Secret cannot hold an empty directory. */
function missingMountPointsOf(
  { service, files }: ServiceContext,
  mountPath: string,
  found: readonly UploadedFile[],
): readonly UploadedFile[] {
  const tmpfs = (service.tmpfs ?? []).map((entry) => ({ type: "tmpfs", source: "", target: entry.split(":")[0] }));
  return [...(service.volumes ?? []), ...tmpfs].flatMap(({ type, source = "", target }) => {
    if (target === mountPath || !isWithin(target, mountPath)) return [];
    const path = posix.relative(mountPath, target);
    if (found.some((each) => `${each.path}/`.startsWith(`${path}/`))) return [];
    const isFile = type === "bind" && files.stat(source)?.isFile;
    return { path: isFile ? path : `${path}/.keep`, mode: 0o644, content: new Uint8Array() };
  });
}

const copyNameOf = ({ paths, directory }: ServiceContext, section: string, source: string, mountPath: string) =>
  copiedFileVolumeName([
    section,
    paths.relative.has(source) ? portablePath(directory, source) : basename(source),
    mountPath,
  ]);

interface FileMount {
  readonly mountPath: string;
  readonly mode: number;
}

export function copyOfFile(
  context: ServiceContext,
  section: "secrets" | "configs",
  file: string,
  location: FileMount,
): ConvertedMount {
  const copyName = copyNameOf(context, section, file, location.mountPath);
  return { ...copyOf(context, section, context.files.read(file)!, location), copyName };
}

export function copyOf(
  context: ServiceContext,
  section: "secrets" | "configs",
  content: Uint8Array,
  location: FileMount,
): ConvertedMount {
  const data = { content: content.toBase64() };
  const named = configMetadata(context, "file", [data, location.mode], location.mountPath);
  const object: Manifest<Secret> | Manifest<ConfigMap> =
    section === "secrets"
      ? { apiVersion: "v1", kind: "Secret", ...named, data }
      : { apiVersion: "v1", kind: "ConfigMap", ...named, binaryData: data };
  return { ...mountedKey(section, named.metadata.name, "content", location), object };
}

export function mountedKey(
  section: "secrets" | "configs",
  name: string,
  key: string,
  { mountPath, mode }: FileMount,
): ConvertedMount {
  const items = [{ key, path: "content", mode }];
  return {
    mount: { mountPath, subPath: "content", readOnly: true },
    source: section === "secrets" ? { secret: { secretName: name, items } } : { configMap: { name, items } },
  };
}
