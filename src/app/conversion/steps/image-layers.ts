/** Format 1 has no checksums of unpacked layers. Without one, a layer counts as damaged. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { isJsonObject, type World } from "#lib/base/index.ts";
import { checksumTree } from "#node/runtime/io.ts";
import { editJson } from "../rename.ts";

/** Reads each such layer. Yields its record's path relative to `root`, and the new text. */
export function* addLayerChecksums({ log }: World, root: string): Iterable<readonly [name: string, text: string]> {
  for (const name of new Bun.Glob("runtime/images/layers/*.json").scanSync(root)) {
    const text = readFileSync(join(root, name), "utf8");
    const directory = `${join(root, name.replace(/\.json$/, ""))}/`;
    try {
      const converted = editJson(
        text,
        (record) => isJsonObject(record) && (record["checksum"] ??= checksumTree(directory)),
      );
      if (converted !== text) yield [name, converted];
    } catch (error) {
      log.warn("failed to read an image layer, which the node will repair", { directory, error });
    }
  }
}
