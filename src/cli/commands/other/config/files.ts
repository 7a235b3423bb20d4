/** Reads and changes the kubeconfig files that other commands would use. */
import { chownSync, existsSync, realpathSync, statSync } from "node:fs";
import { type Kubeconfig, type KubeconfigEntryKind, mergeKubeconfigs } from "#api/client/index.ts";
import { readKubeconfig } from "#api/client/io.ts";
import { dumpYaml } from "#api/index.ts";
import { kubeconfigFromEnv } from "#cli/connection/local-node.ts";
import { UsageError } from "#cli/errors.ts";
import { findKubeconfigs } from "#cli/system/kubeconfig.ts";
import { replaceFileSync } from "#lib/base/io.ts";

export interface KubeconfigFile {
  readonly path: string;
  readonly config: Kubeconfig;
}

/** The files in order of precedence. */
export type KubeconfigFiles = readonly [KubeconfigFile, ...KubeconfigFile[]];

export async function readFiles(explicit: string | undefined): Promise<KubeconfigFiles> {
  const [first, ...others] = findKubeconfigs(explicit);
  const read = async (path: string) => ({ path, config: await readKubeconfig(path) });
  return [await read(first), ...(await Promise.all(others.map(read)))];
}

/** Like `readFiles`, but a file that the user named and that does not exist yet is empty. */
export async function readOrStartFiles(explicit: string | undefined): Promise<KubeconfigFiles> {
  const path = explicit ?? kubeconfigFromEnv();
  return path && !existsSync(path) ? [{ path, config: mergeKubeconfigs([]) }] : readFiles(explicit);
}

export const mergeFiles = (files: KubeconfigFiles): Kubeconfig => mergeKubeconfigs(files.map(({ config }) => config));

/** Returns the entry that is in effect, and the file that defines it. */
export function findEntry(files: KubeconfigFiles, kind: KubeconfigEntryKind, name: string) {
  for (const file of files) {
    const entry = file.config[`${kind}s`].find((each) => each.name === name);
    if (entry) return { file, entry };
  }
  return undefined;
}

export function requireEntry(files: KubeconfigFiles, kind: KubeconfigEntryKind, name: string) {
  const found = findEntry(files, kind, name);
  if (found) return found;
  throw new UsageError(
    `${files[0].path} has no ${kind} ${JSON.stringify(name)}; list them with "agent config get-${kind}s"`,
  );
}

export function requireCurrentContext(files: KubeconfigFiles): string {
  const name = mergeFiles(files)["current-context"];
  if (name) return name;
  throw new UsageError('current-context is not set; choose one with "agent config use-context"');
}

/** Keeps the file's mode and owner, and a symlink that leads to it. */
export function writeFile({ path, config }: KubeconfigFile): void {
  const fields = Object.entries(config).filter(([, value]) => !Array.isArray(value) || value.length > 0);
  const text = dumpYaml(Object.fromEntries(fields));
  if (!existsSync(path)) return replaceFileSync(path, `apiVersion: v1\nkind: Config\n${text}`);

  const target = realpathSync(path);
  const { mode, uid, gid } = statSync(target);
  replaceFileSync(target, text, { mode: mode & 0o777 });
  // With sudo, the user would otherwise lose access to the file.
  if (process.getuid?.() === 0) chownSync(target, uid, gid);
}
