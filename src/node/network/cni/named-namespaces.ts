/**
 * Gives pod network namespaces names under /var/run/netns, as `ip netns` does. A name keeps the namespace alive until
 * CNI's DEL has run, and lets plugins that run in pods enter it.
 */
import { closeSync, existsSync, mkdirSync, openSync, readdirSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { MS } from "#lib/linux/index.ts";
import { mount, unmount } from "#lib/linux/io.ts";
import { isErrno } from "#lib/netlink/index.ts";

const directory = "/var/run/netns";
const idLength = 16;

export class NamedNetworkNamespaces {
  readonly #prefix: string;
  #isPrepared = false;

  /** @param owner distinguishes the names of several agents on one host */
  constructor(owner: string) {
    this.#prefix = `kubun-${owner}-`;
  }

  pathOf(sandboxId: string): string {
    return join(directory, this.#prefix + sandboxId.slice(0, idLength));
  }

  /** Returns whether the name leads to a namespace. After a reboot, a name may be left as an empty file. */
  has(sandboxId: string): boolean {
    const named = statSync(this.pathOf(sandboxId), { throwIfNoEntry: false });
    return named?.dev === statSync("/proc/self/ns/net").dev;
  }

  /** Names the namespace at `netnsPath`, and returns the new path. Idempotent. */
  add(sandboxId: string, netnsPath: string): string {
    const path = this.pathOf(sandboxId);
    if (this.has(sandboxId)) return path;
    this.#prepare();
    closeSync(openSync(path, "w", 0o444));
    mount({ source: netnsPath, target: path, flags: MS.BIND });
    return path;
  }

  remove(sandboxId: string): void {
    removeName(this.pathOf(sandboxId));
  }

  /** Removes this agent's other names. */
  retain(sandboxIds: Iterable<string>): void {
    const kept = new Set(Array.from(sandboxIds, (id) => this.pathOf(id)));
    for (const name of existsSync(directory) ? readdirSync(directory) : []) {
      if (name.startsWith(this.#prefix) && !kept.has(join(directory, name))) removeName(join(directory, name));
    }
  }

  /**
   * Makes the directory a shared mount, so that names propagate into pods that mount it. `ip netns add` would otherwise
   * do so later, and would hide the existing names under copies.
   */
  #prepare(): void {
    if (this.#isPrepared) return;
    mkdirSync(directory, { recursive: true, mode: 0o755 });
    const share = () => mount({ source: "none", target: directory, flags: MS.SHARED | MS.REC });
    try {
      share();
    } catch (error) {
      // The directory is not a mount point yet.
      if (!isErrno(error, "EINVAL")) throw error;
      mount({ source: directory, target: directory, flags: MS.BIND | MS.REC });
      share();
    }
    this.#isPrepared = true;
  }
}

function removeName(path: string): void {
  while (unmount(path));
  rmSync(path, { force: true });
}
