/** Network namespaces of the calling thread. Sockets belong for ever to the namespace in which they were created. */
import { closeSync, openSync } from "node:fs";
import { CLONE } from "./numbers.ts";
import { setNamespace, unshare } from "./calls.ts";

/** Moves the calling thread, and with it every socket that it creates from now on, into another network namespace. */
export function setNetworkNamespace(fd: number): void {
  setNamespace(fd, CLONE.NEWNET);
}

/** Gives the calling thread a fresh network namespace (only `lo`, which is down). */
export function unshareNetworkNamespace(): void {
  unshare(CLONE.NEWNET);
}

/**
 * Runs `body` with the calling thread inside a network namespace: an open file, or a path such as `/proc/7/ns/net`. `body` is
 * synchronous, because an await would let other code run in the wrong namespace.
 */
export function inNetworkNamespace<T>(namespace: number | string, body: () => T): T {
  if (typeof namespace === "string") {
    const fd = openSync(namespace, "r");
    try {
      return inNetworkNamespace(fd, body);
    } finally {
      closeSync(fd);
    }
  }
  const home = openSync("/proc/thread-self/ns/net", "r");
  try {
    setNetworkNamespace(namespace);
    try {
      return body();
    } finally {
      setNetworkNamespace(home);
    }
  } finally {
    closeSync(home);
  }
}
