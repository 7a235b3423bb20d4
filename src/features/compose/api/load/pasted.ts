/** Loads a project from a single string, as pasted in the dashboard. */
import type { ProjectFileSystem } from "../model.ts";
import { type LoadedProject, loadProject, readEnvironment } from "./load-project.ts";

export interface PastedProject {
  readonly file: string;
  /** In `.env` format. */
  readonly variables: string;
  /** If empty, the file must have a `name`. */
  readonly name: string;
}

/** Placeholder base for relative paths, which is assumed to exist on no node. Its name is not a valid project name. */
const directory = "/(…)";

/** Throws ComposeError. */
export function loadPastedProject({ file, variables, name }: PastedProject): {
  readonly loaded: LoadedProject;
  readonly files: ProjectFileSystem;
} {
  const path = `${directory}/compose.yaml`;
  const files = inMemoryFiles({ [path]: file, [`${directory}/.env`]: variables }, `${directory}/~`);
  const environment = readEnvironment(files, {}, { paths: [], directory });
  return { files, loaded: loadProject({ files, paths: [path], directory, environment, name }) };
}

/** Returns an in-memory file system with these contents, keyed by absolute path. */
export function inMemoryFiles(texts: Readonly<Record<string, string>>, home: string): ProjectFileSystem {
  const read = (path: string) => (Object.hasOwn(texts, path) ? new TextEncoder().encode(texts[path]) : undefined);
  return { home, read, stat: (path) => read(path) && { isFile: true, sizeBytes: read(path)!.length } };
}
