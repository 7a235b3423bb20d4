/** Paths in the root file system that overlayfs makes of several layers, without mounting it. */
import { lstatSync, readdirSync, readlinkSync, type Stats } from "node:fs";
import { join } from "node:path";
import { getExtendedAttribute } from "#lib/linux/io.ts";
import type { DirectoryAttributes } from "../embedded/records.ts";

/** The kernel follows equally many links in one path. */
const linksMax = 40;

export interface LayeredFile {
  /** `path` is on the host, in the topmost layer that has it. */
  readonly path: string;
  readonly stats: Stats;
}

/** The constructor takes the directories of the layers, the topmost first. */
export class LayeredRoot {
  readonly #layers: readonly string[];

  constructor(layers: readonly string[]) {
    this.#layers = layers;
  }

  /** `path` is relative to the root. Symbolic links are not followed, also not in parent directories. */
  find(path: string): LayeredFile | undefined {
    const parts = path.split("/").filter(Boolean);
    for (const layer of this.#layers) {
      const found = findInLayer(layer, parts);
      if (found === "hidden") return undefined;
      if (found !== "absent") return found;
    }
    return undefined;
  }

  /** Returns the files of a directory by their names. `path` is free of symbolic links. */
  list(path: string): ReadonlyMap<string, LayeredFile> {
    const parts = path.split("/").filter(Boolean);
    const names = this.#layers.flatMap((layer) => {
      const found = findInLayer(layer, parts);
      return typeof found === "object" && found.stats.isDirectory() ? readdirSync(found.path) : [];
    });
    const files = [...new Set(names)].sort().map((name) => [name, this.find(`${path}/${name}`)] as const);
    return new Map(files.filter((entry): entry is [string, LayeredFile] => entry[1] !== undefined));
  }

  /** Follows symbolic links within the root. Parts that do not exist stay as they are. */
  resolve(path: string): string {
    const rest = path.split("/");
    const done: string[] = [];
    for (let links = 0; rest.length > 0;) {
      const part = rest.shift()!;
      if (part === "" || part === ".") continue;
      if (part === "..") {
        done.pop();
        continue;
      }
      const file = this.find([...done, part].join("/"));
      if (!file?.stats.isSymbolicLink() || ++links > linksMax) {
        done.push(part);
        continue;
      }
      const target = readlinkSync(file.path);
      if (target.startsWith("/")) done.length = 0;
      rest.unshift(...target.split("/"));
    }
    return `/${done.join("/")}`;
  }
}

const inheritedMax = 200;

/**
 * A layer with `tmp/file` but without an entry for `tmp` leaves that directory as it was. Layers are unpacked on their
 * own, so there it belongs to root and has the mode 755, which overlayfs would show. Returns the directories that
 * differ. `layers` begins with the topmost one.
 */
export function inheritedDirectories(
  layers: readonly { readonly path: string; readonly implied: readonly string[] }[],
): readonly DirectoryAttributes[] {
  const paths = [...new Set(layers.slice(0, -1).flatMap(({ implied }) => implied))];
  return paths
    .sort((a, b) => a.length - b.length)
    .slice(0, inheritedMax)
    .flatMap((path) => {
      let isCovered = false;
      for (const layer of layers) {
        const found = findInLayer(layer.path, path.split("/").filter(Boolean));
        if (found === "absent") continue;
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
 * `hidden` means that the layer hides the file in the layers below, by a whiteout, an opaque directory or another file.
 */
function findInLayer(layer: string, parts: readonly string[]): LayeredFile | "absent" | "hidden" {
  let path = layer;
  let isOpaque = false;
  for (const [index, part] of parts.entries()) {
    path = join(path, part);
    const stats = lstatSync(path, { throwIfNoEntry: false });
    if (stats === undefined) return isOpaque ? "hidden" : "absent";
    if (index === parts.length - 1) return isWhiteout(stats) ? "hidden" : { path, stats };
    if (!stats.isDirectory()) return "hidden";
    isOpaque ||= getExtendedAttribute(path, "trusted.overlay.opaque")?.[0] === "y".charCodeAt(0);
  }
  return "absent";
}

const isWhiteout = (stats: Stats): boolean => stats.isCharacterDevice() && stats.rdev === 0;
