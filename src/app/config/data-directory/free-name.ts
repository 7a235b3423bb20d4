import { existsSync } from "node:fs";

/** Returns the first `<path>-<n><suffix>` that does not exist. */
export function firstUnusedPath(path: string, suffix = ""): string {
  for (let n = 1; ; n++) if (!existsSync(`${path}-${n}${suffix}`)) return `${path}-${n}${suffix}`;
}
