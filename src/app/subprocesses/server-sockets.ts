/**
 * The agent opens the DNS and HTTP proxy ports and lends the sockets to its subprocesses. A port therefore stays open
 * while a subprocess is replaced, and the subprocess needs no privileges to bind it.
 *
 * These subprocesses keep serving after the agent exits, and a file records the processes and their sockets. The next
 * agent copies the sockets from the old processes and lends them to its own subprocess. Once that subprocess is
 * serving, the agent tells the old processes to drain (docs/internals/ingress.md#the-proxys-process).
 */
import { closeSync, fstatSync, readdirSync, readlinkSync } from "node:fs";
import { join } from "node:path";
import { joinHostPort, type Logger } from "#lib/base/index.ts";
import { signals } from "#lib/linux/index.ts";
import {
  duplicateProcessFds,
  identifyProcess,
  isProcessAlive,
  openPidfd,
  openServerSocket,
  type ProcessIdentity,
  signalProcess,
  type SocketAddress,
} from "#lib/linux/io.ts";
import type { DataPaths } from "../config/data-directory/paths.ts";
import {
  type DetachedSubprocessName,
  readSocketsFile,
  type SocketsFile,
  socketsFileOf,
  writeSocketsFile,
} from "../config/data-directory/sockets-file.ts";

/** Keeps a crash-looping agent from piling up processes that are draining long-lived connections. */
const processesMax = 4;

export class ServerSockets {
  readonly #path: string;
  readonly #log: Logger;
  readonly #fds = new Map<string, number>();
  /** The sockets that the current subprocess has requested. */
  readonly #lent = new Set<string>();
  #earlier: readonly ProcessIdentity[];
  #present: ProcessIdentity | undefined;

  constructor(paths: DataPaths, name: DetachedSubprocessName, log: Logger) {
    this.#path = socketsFileOf(paths, name);
    this.#log = log;
    const { processes, inodes } = readSocketsFile(this.#path);
    this.#earlier = processes.filter(isProcessAlive);
    for (const each of this.#earlier.toReversed()) this.#copyFrom(each, inodes);
  }

  /** Whether an earlier subprocess is still alive and may be serving the sockets. */
  get hasPredecessor(): boolean {
    return this.#earlier.some(isProcessAlive);
  }

  /** Registers a new subprocess as the current one. */
  lendTo(pid: number): void {
    const living = [...this.#earlier, this.#present].filter(isProcessAlive);
    for (const each of living.splice(0, Math.max(0, living.length + 1 - processesMax))) signalProcess(each);
    this.#earlier = living;
    this.#present = identifyProcess(pid);
    this.#lent.clear();
    this.#save();
  }

  /** Returns the socket for the address, opening it if necessary. Throws SystemCallError. */
  open(address: SocketAddress): number {
    const key = keyOf(address);
    if (!this.#fds.has(key)) this.#fds.set(key, openServerSocket(address));
    this.#lent.add(key);
    this.#save();
    return this.#fds.get(key)!;
  }

  close(address: SocketAddress): void {
    this.#close(keyOf(address));
  }

  /**
   * Called when the current subprocess is serving all its sockets. Tells its predecessors to drain, and closes unused
   * sockets.
   */
  completeHandover(): void {
    for (const each of this.#earlier) signalProcess(each, signals.SIGTERM);
    for (const key of this.#fds.keys()) if (!this.#lent.has(key)) this.#close(key);
  }

  /** Closes the agent's descriptors. A socket stays open for as long as a subprocess holds it. */
  [Symbol.dispose](): void {
    for (const key of this.#fds.keys()) this.#close(key);
  }

  #close(key: string): void {
    const fd = this.#fds.get(key);
    if (fd !== undefined) closeSync(fd);
    this.#fds.delete(key);
    this.#lent.delete(key);
  }

  /** Finds the sockets by inode in /proc, so it does not have to trust the old process. */
  #copyFrom(identity: ProcessIdentity, inodes: SocketsFile["inodes"]): void {
    const wanted = new Map(
      Object.entries(inodes).flatMap(([key, inode]) => (this.#fds.has(key) ? [] : [[`socket:[${inode}]`, key]])),
    );
    const handle = wanted.size === 0 ? undefined : openPidfd(identity);
    if (handle === undefined) return;
    try {
      const directory = `/proc/${identity.pid}/fd`;
      for (const number of readdirSync(directory)) {
        const link = readLink(join(directory, number));
        const key = wanted.get(link);
        if (key === undefined) continue;
        const { fd } = duplicateProcessFds(handle, { fd: Number(number) });
        if (fstatSync(fd).ino === inodes[key]) this.#fds.set(key, fd);
        else closeSync(fd);
        if (wanted.delete(link) && wanted.size === 0) break;
      }
    } catch (error) {
      this.#log.warn("failed to take over the ports of an earlier process; killing it and reopening them", {
        error,
      });
      signalProcess(identity);
    } finally {
      closeSync(handle);
    }
  }

  /**
   * Only logs failures, because a full disk must not keep a port closed. The next agent then reports which process
   * holds the port.
   */
  #save(): void {
    const inodes = Object.fromEntries(Array.from(this.#fds, ([key, fd]) => [key, fstatSync(fd).ino]));
    const file: SocketsFile = { processes: [...this.#earlier, ...(this.#present ? [this.#present] : [])], inodes };
    try {
      writeSocketsFile(this.#path, file);
    } catch (error) {
      this.#log.warn("failed to record the open ports for the next start", { error });
    }
  }
}

const keyOf = ({ protocol, address, port }: SocketAddress): string => `${protocol} ${joinHostPort(address, port)}`;

/** Returns an empty string if the descriptor was closed during the scan. */
function readLink(path: string): string {
  try {
    return readlinkSync(path);
  } catch {
    return "";
  }
}
