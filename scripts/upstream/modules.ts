/** Downloads a Kubernetes release's source as Go modules, without compiling it. */
import { tmpdir } from "node:os";
import { findGo } from "../go-binaries.ts";
import { lastLine, run } from "../run.ts";

/** Maps a path below `k8s.io/`, such as `api/core/v1`, to its local path. */
export type ModulePathResolver = (path: string) => string;

/** `tag` is a Kubernetes release tag, such as `v1.37.2`. */
export async function downloadModules(tag: string, modules: readonly string[]): Promise<ModulePathResolver> {
  const versionOf = (module: string) => (module === "kubernetes" ? tag : tag.replace("v1", "v0"));
  const names = modules.map((module) => `k8s.io/${module}@${versionOf(module)}`);
  const { code, stdout, stderr } = await run([await findGo(), "mod", "download", "-json", ...names], { cwd: tmpdir() });
  if (code !== 0) throw new Error(`go mod download: ${lastLine(stderr) || stdout}`);
  const downloads = JSON.parse(`[${stdout.replaceAll("}\n{", "},{")}]`) as { Path: string; Dir: string }[];
  return (path) => {
    const [module, ...rest] = path.split("/");
    const download = downloads.find(({ Path }) => Path === `k8s.io/${module}`);
    if (!download) throw new Error(`k8s.io/${module} is not among the downloaded modules`);
    return [download.Dir, ...rest].join("/");
  };
}
