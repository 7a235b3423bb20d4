/** Finds this machine's node, even if it was started with `--data-dir` or `--write-kubeconfig`. */
import { existsSync, lstatSync, readFileSync, readlinkSync, statSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { delimiter, dirname, isAbsolute, resolve } from "node:path";
import { dataPaths, defaultDataDirectory } from "#app/index.ts";

export interface LocalNodeOptions {
  readonly dataDir?: string | undefined;
  readonly kubeconfig?: string | undefined;
}

/**
 * Tries, in order: --data-dir, the node that wrote the selected kubeconfig, the installed or default directory, and the
 * only running node. Destructive commands must not use this, because it guesses.
 */
export function findDataDirectory({ dataDir, kubeconfig }: LocalNodeOptions): string {
  if (dataDir) return resolve(dataDir);
  const chosen = kubeconfig ?? kubeconfigFromEnv();
  const usual = defaultDataDirectory();
  if (chosen !== undefined) return kubeconfigDataDirectory(chosen) ?? usual;
  return hasNode(usual) ? usual : (findSingleRunningNode() ?? usual);
}

/** Finds the node for commands that query both a node and its cluster. `--data-dir` also selects the kubeconfig. */
export function locateNode<Options extends LocalNodeOptions>(options: Options) {
  const dataDirectory = findDataDirectory(options);
  const isImplied = options.dataDir !== undefined && options.kubeconfig === undefined;
  const connection: Options = isImplied ? { ...options, kubeconfig: dataPaths(dataDirectory).kubeconfig } : options;
  return { dataDirectory, connection };
}

/** Returns the first existing file in $KUBECONFIG, or else its first entry. */
export function kubeconfigFromEnv(): string | undefined {
  return kubeconfigsFromEnv()[0];
}

/** Returns the existing files in $KUBECONFIG, or else its first entry. */
export function kubeconfigsFromEnv(): readonly string[] {
  const listed = (process.env.KUBECONFIG ?? "").split(delimiter).filter((path) => path !== "");
  const existing = listed.filter((path) => existsSync(path));
  return existing.length > 0 ? existing : listed.slice(0, 1);
}

/** Returns the data directory of the node that wrote this admin kubeconfig. */
export function kubeconfigDataDirectory(kubeconfig: string): string | undefined {
  const beside = dirname(resolve(kubeconfig));
  if (hasNode(beside)) return beside;
  const text = readText(kubeconfig);
  if (text === "") return undefined;
  return [defaultDataDirectory(), ...runningNodes()].find((each) => readText(dataPaths(each).kubeconfig) === text);
}

export function findSingleRunningNode(): string | undefined {
  const [only, ...others] = runningNodes();
  return others.length === 0 ? only : undefined;
}

/**
 * Returns the name of the node that runs directly on this machine. Both the address and the boot ID must match:
 * machines on other networks can have the same address, and containers share the boot ID.
 */
export function findLocalNodeName(
  nodes: readonly {
    readonly name: string;
    readonly address: string | undefined;
    readonly bootId: string | undefined;
  }[],
): string | undefined {
  if (process.platform !== "linux") return undefined;
  const bootId = readText("/proc/sys/kernel/random/boot_id").trim();
  const addresses = Object.values(networkInterfaces()).flatMap((each) => each ?? []);
  return nodes.find((node) => node.bootId === bootId && addresses.some(({ address }) => address === node.address))
    ?.name;
}

const hasNode = (directory: string): boolean => existsSync(dataPaths(directory).node);

/**
 * Finds admin sockets in this network namespace. Any user can create a socket with that name, so ownership is checked.
 */
function runningNodes(): readonly string[] {
  const sockets = readText("/proc/net/unix").matchAll(/^(?:\S+ +){7}(\/.*)\/agent\.sock$/gm);
  return [...new Set(Array.from(sockets, ([, directory]) => directory!))].filter(
    (each) => isTrustedDirectory(each) && hasNode(each),
  );
}

/** Returns true if no other user can have written or replaced the directory, or a symlink that leads to it. */
export function isTrustedDirectory(directory: string): boolean {
  try {
    // This also fails for a symlink loop, which bounds the recursion.
    const stat = statSync(directory);
    return stat.isDirectory() && (stat.mode & writableByOthers) === 0 && isOwnPath(directory);
  } catch {
    return false; // owned by another user, or deleted
  }
}

const writableByOthers = 0o022;
const sticky = 0o1000;

function isOwnPath(path: string): boolean {
  const stat = lstatSync(path);
  const parent = dirname(path);
  if (![0, process.getuid?.(), Number(process.env["SUDO_UID"])].includes(stat.uid)) return false;
  if (parent !== path && !isOwnPath(parent)) return false;
  if (!stat.isSymbolicLink()) return (stat.mode & writableByOthers) === 0 || (stat.mode & sticky) !== 0;
  // With a trailing slash, lstat would follow a further symlink.
  const target = readlinkSync(path).replace(/(?<=.)\/+$/, "");
  return isOwnPath(isAbsolute(target) ? target : `${parent}/${target}`);
}

function readText(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return "";
  }
}
