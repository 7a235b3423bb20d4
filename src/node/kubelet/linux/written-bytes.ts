/** Reads the kernel's count of the bytes that a pod has written to disks, wherever its files are now. */
import { readFile } from "node:fs/promises";
import { threadsOfPod } from "./storage/freezer.ts";

/** Bounds the time that a pod with very many processes takes. */
const readMsMax = 5_000;

/**
 * Implements `KubeletHost.writtenBytes` as the larger of two counts. `/proc/PID/io` includes the page cache, and the
 * children that a process has waited for. `io.stat` includes all exited processes, but only after writeback, and
 * needs cgroup v2.
 */
export async function readWrittenBytes(podUid: string): Promise<number> {
  const endAtMs = performance.now() + readMsMax;
  let ofCgroups = 0;
  let ofProcesses = 0;
  for (const cgroup of threadsOfPod(podUid).keys()) {
    // A cgroup includes its children, and stacked devices count the same write.
    for (const [, bytes] of (await read(`${cgroup}/io.stat`)).matchAll(/ wbytes=(\d+)/g))
      ofCgroups = Math.max(ofCgroups, Number(bytes));
    for (const pid of (await read(`${cgroup}/cgroup.procs`)).match(/\d+/g) ?? []) {
      if (performance.now() >= endAtMs) break;
      const counts = /^write_bytes: (\d+)\ncancelled_write_bytes: (\d+)/m.exec(await read(`/proc/${pid}/io`));
      if (counts) ofProcesses += Number(counts[1]) - Number(counts[2]);
    }
  }
  return Math.max(ofCgroups, ofProcesses);
}

/** A process can exit at any time, and a kernel may lack either count. */
const read = (path: string): Promise<string> => readFile(path, "utf8").catch(() => "");
