/** Resolves paths in an overlayfs root file system without mounting it. */
import { lstatSync, readdirSync, readlinkSync, type Stats } from "node:fs";
import { join } from "node:path";
import { getExtendedAttribute, hostUserNamespace, type MappedIds } from "#lib/linux/io.ts";
import type { DirectoryAttributes } from "../embedded/records.ts";
import { RuntimeError } from "../types.ts";

/** The kernel's limit on symlinks in one path. */
const linksMax = 40;
/** The kernel's PATH_MAX. */
const pathLengthMax = 4096;
/**
 * Limited because lookups block the agent or the shim, and a hostile image controls its symlinks and can have up to 500
 * layers.
 */
const lookupsMax = 200_000;

/** Counts the path segments that are walked, by this module or by the kernel. */
interface Lookups {
  count: number;
}

/** Throws `CreateFailed` if the kernel would reject the path as too long. */
export function checkPathLength(path: string): void {
  if (path.length <= pathLengthMax) return;
  throw new RuntimeError("CreateFailed", `the path ${path.slice(0, 60)}… is longer than ${pathLengthMax} bytes`);
}

export interface LayeredFile {
  /** The host path, in the topmost layer that contains the file. */
  readonly path: string;
  readonly stats: Stats;
}

/** A view of layer directories, topmost first. */
export class LayeredRootfs {
  readonly #layers: readonly string[];
  /** All calls of `resolve` share one limit. */
  readonly #lookups: Lookups = { count: 0 };

  constructor(layers: readonly string[]) {
    this.#layers = layers;
  }

  /** Looks up a path relative to the root. Does not follow symlinks, even in parent directories. */
  find(path: string): LayeredFile | undefined {
    return this.#find(path.split("/").filter(Boolean));
  }

  #find(parts: readonly string[], lookups?: Lookups): LayeredFile | undefined {
    for (const layer of this.#layers) {
      if (lookups && lookups.count > lookupsMax) throw tooManyLookups();
      const found = findInLayer(layer, parts, lookups);
      if (found === "hidden" || found === "opaque") return undefined;
      if (found !== "absent") return found;
    }
    return undefined;
  }

  /** Returns the entries of a directory by name. `path` must not contain symlinks. */
  list(path: string): ReadonlyMap<string, LayeredFile> {
    const parts = path.split("/").filter(Boolean);
    const names = this.#layers.flatMap((layer) => {
      const found = findInLayer(layer, parts);
      return typeof found === "object" && found.stats.isDirectory() ? readdirSync(found.path) : [];
    });
    const files = [...new Set(names)].sort().map((name) => [name, this.find(`${path}/${name}`)] as const);
    return new Map(files.filter((entry): entry is [string, LayeredFile] => entry[1] !== undefined));
  }

  /**
   * Follows symbolic links within the root. Parts that do not exist stay as they are.
   *
   * @throws RuntimeError `CreateFailed` if the path is too long, or if this root has used up its lookups
   */
  resolve(path: string): string {
    checkPathLength(path);
    const rest = path.split("/");
    const done: string[] = [];
    // Nothing exists below a missing file, so deeper parts need no lookup.
    let missingDepth = Infinity;
    for (let links = 0; rest.length > 0;) {
      if (++this.#lookups.count > lookupsMax) throw tooManyLookups();
      const part = rest.shift()!;
      if (part === "" || part === ".") continue;
      if (part === "..") {
        done.pop();
        continue;
      }
      if (done.length >= missingDepth) {
        done.push(part);
        continue;
      }
      const file = this.#find([...done, part], this.#lookups);
      missingDepth = file === undefined ? done.length + 1 : Infinity;
      if (!file?.stats.isSymbolicLink() || ++links > linksMax) {
        done.push(part);
        continue;
      }
      const target = readlinkSync(file.path);
      if (target.startsWith("/")) done.length = 0;
      rest.unshift(...target.split("/"));
    }
    const resolved = `/${done.join("/")}`;
    checkPathLength(resolved);
    return resolved;
  }
}

const tooManyLookups = (): RuntimeError =>
  new RuntimeError(
    "CreateFailed",
    "the paths of the container need too many lookups in its image. Use fewer mounts, symlinks or layers",
  );

const inheritedMax = 200;

/**
 * Returns the directories whose attributes must be restored from a lower layer. `layers` is topmost first.
 *
 * A layer that contains `tmp/file` but no entry for `tmp` must leave that directory unchanged. Layers are unpacked
 * separately, however, so `tmp` is created in that layer with owner root and mode 755, and overlayfs would expose those
 * attributes.
 */
export function inheritedDirectories(
  layers: readonly { readonly path: string; readonly implied: readonly string[] }[],
): readonly DirectoryAttributes[] {
  const paths = [...new Set(layers.slice(0, -1).flatMap(({ implied }) => implied))];
  const lookups: Lookups = { count: 0 };
  return paths
    .sort((a, b) => a.length - b.length)
    .slice(0, inheritedMax)
    .flatMap((path) => {
      let isCovered = false;
      for (const layer of layers) {
        if (lookups.count > lookupsMax) break;
        const found = findInLayer(layer.path, path.split("/").filter(Boolean), lookups);
        // containerd also takes the attributes of a directory below an opaque one.
        if (found === "absent" || found === "opaque") continue;
        if (found === "hidden" || !found.stats.isDirectory()) break;
        const { uid, gid } = found.stats;
        const mode = found.stats.mode & 0o7777;
        if (!layer.implied.includes(path)) {
          return isCovered && (mode !== 0o755 || uid !== 0 || gid !== 0) ? [{ path, mode, uid, gid }] : [];
        }
        isCovered = true;
      }
      return [];
    });
}

/**
 * Returns `hidden` if the layer hides the file in lower layers with a whiteout or another file, and `opaque` if an opaque
 * directory does.
 */
function findInLayer(
  layer: string,
  parts: readonly string[],
  lookups?: Lookups,
): LayeredFile | "absent" | "hidden" | "opaque" {
  let path = layer;
  let isOpaque = false;
  for (const [index, part] of parts.entries()) {
    path = join(path, part);
    if (lookups) lookups.count += index + 1;
    const stats = lstatSync(path, { throwIfNoEntry: false });
    if (stats === undefined) return isOpaque ? "opaque" : "absent";
    if (index === parts.length - 1) return isWhiteout(stats) ? "hidden" : { path, stats };
    if (!stats.isDirectory()) return "hidden";
    isOpaque ||= getExtendedAttribute(path, opaqueAttributeIn(hostUserNamespace()))?.[0] === "y".charCodeAt(0);
  }
  return "absent";
}

const isWhiteout = (stats: Stats): boolean => stats.isCharacterDevice() && stats.rdev === 0;

/** Returns the extended attribute that makes a directory hide lower layers. A user namespace mounts with `userxattr`. */
export const opaqueAttributeIn = (userNamespace: MappedIds | undefined): string =>
  `${userNamespace ? "user" : "trusted"}.overlay.opaque`;
