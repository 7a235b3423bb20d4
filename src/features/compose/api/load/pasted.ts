/** Loads a project from a single string, as pasted in the dashboard. */
import type { ProjectFileSystem, StringMapping } from "../model.ts";
import { type LoadedProject, loadProject, loadProjectName, type LoadRequest, readVariables } from "./load-project.ts";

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
export function loadPastedProject(
  pasted: PastedProject,
  stored: StringMapping = {},
): LoadedProject & { readonly files: ProjectFileSystem } {
  const request = { ...requestOf(pasted, stored), name: pastedProjectNameOf(pasted) };
  return { ...loadProject(request), files: request.files };
}

/** Throws ComposeError. */
export const pastedProjectNameOf = (pasted: PastedProject): string => loadProjectName(requestOf(pasted, {}));

function requestOf({ file, variables, name }: PastedProject, stored: StringMapping): LoadRequest {
  const path = `${directory}/compose.yaml`;
  const files = inMemoryFiles({ [path]: file, [`${directory}/.env`]: variables }, `${directory}/~`);
  return {
    files,
    paths: [path],
    directory,
    name,
    isPasted: true,
    ...readVariables(files, { shell: {}, stored }, { paths: [], directory }),
  };
}

/** Returns an in-memory file system with these contents, keyed by absolute path. */
export function inMemoryFiles(texts: Readonly<Record<string, string>>, home: string): ProjectFileSystem {
  const read = (path: string) => (Object.hasOwn(texts, path) ? new TextEncoder().encode(texts[path]) : undefined);
  const list = (path: string) => [
    ...new Set(
      Object.keys(texts).flatMap((each) =>
        each.startsWith(`${path}/`) ? each.slice(path.length + 1).split("/")[0] : [],
      ),
    ),
  ];
  const stat = (path: string) => {
    const content = read(path);
    return content || list(path).length > 0
      ? { isFile: content !== undefined, sizeBytes: content?.length ?? 0 }
      : undefined;
  };
  return { home, read, list, stat };
}
