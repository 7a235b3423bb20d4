/** The `SERVICE=NUMBER` arguments of `scale` and `up --scale`. */
import { parseIntegerFlag, UsageError } from "#cli/index.ts";
import type { LoadedProject } from "../api/index.ts";

export function parseScales(words: readonly string[]): ReadonlyMap<string, number> {
  const entries = words.map((word): [string, number] => {
    const [service = "", count] = word.split("=");
    if (count === undefined)
      throw new UsageError(`expected SERVICE=NUMBER, such as web=3, not ${JSON.stringify(word)}`);
    return [service, parseIntegerFlag(`the scale of ${service}`, count)];
  });
  return new Map(entries);
}

export function withScales(loaded: LoadedProject, scales: ReadonlyMap<string, number>): LoadedProject {
  const services = { ...loaded.project.services };
  for (const [name, scale] of scales) services[name] = { ...services[name], scale };
  return { ...loaded, project: { ...loaded.project, services } };
}
