/** Installs the Python packages that tests need from PyPI into .cache/tools. */
import { existsSync, readFileSync, renameSync, rmSync } from "node:fs";
import { resolve } from "node:path";
import { lastLine, run } from "./run.ts";

const requirementFiles = {
  clients: resolve(import.meta.dir, "../test/clients/python/requirements.txt"),
  servers: resolve(import.meta.dir, "../test/peers/backends/requirements.txt"),
};
export type PythonPackages = keyof typeof requirementFiles;

const directoryOf = (name: PythonPackages): string =>
  resolve(import.meta.dir, `../.cache/tools/python-${Bun.hash(readFileSync(requirementFiles[name])).toString(16)}`);
/** Only guards against a hung pip. While other tests run, the installation can take several minutes. */
const installMsMax = 20 * 60_000;

/** Returns the directory for PYTHONPATH, or undefined until `ensurePythonPackages` has created it. */
export const installedPythonPackages = (name: PythonPackages): string | undefined =>
  existsSync(directoryOf(name)) ? directoryOf(name) : undefined;

/** Rejects with the reason if the machine has no Python with pip, or pip fails. */
export async function ensurePythonPackages(name: PythonPackages): Promise<void> {
  const directory = directoryOf(name);
  const requirements = requirementFiles[name];
  if (existsSync(directory)) return;
  if (!Bun.which("python3")) throw new Error("no python3 on the PATH");
  const partial = `${directory}.part-${process.pid}`;
  const install = ["python3", "-m", "pip", "install", "--quiet", "--no-compile", "--target", partial];
  try {
    const { code, stderr } = await run([...install, "--requirement", requirements], { timeoutMs: installMsMax });
    if (code !== 0) throw new Error(`pip install: ${lastLine(stderr)}`);
    if (!existsSync(directory)) renameSync(partial, directory);
  } finally {
    rmSync(partial, { recursive: true, force: true });
  }
}
