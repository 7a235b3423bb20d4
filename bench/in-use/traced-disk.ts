/** An ext4 file system whose writes are counted at the block device, and traced with perf. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { mustRun } from "#scripts/run.ts";
import { mountExt4, writtenBytes } from "../support/routed-cluster.ts";
import { attributeWrites, tracepoints } from "./write-attribution.ts";

const listedFilesMax = 15;
/** The clock of the trace. Bun's own monotonic clocks start with the process. */
const monotonicSeconds = () => Number(/now at (\d+)/.exec(readFileSync("/proc/timer_list", "utf8"))![1]) / 1e9;

/** Tracing starts at once, to see the allocation of every block. The mount ends with the caller's mount namespace. */
export async function mountTracedDisk({ mountPoint, workDirectory }: Record<"mountPoint" | "workDirectory", string>) {
  const device = await mountExt4(join(workDirectory, "disk.ext4"), mountPoint);
  const stopTracing = await startTracing(device, join(workDirectory, "perf.data"));
  async function readCounter() {
    await mustRun(["sync", "--file-system", mountPoint]);
    return { bytes: writtenBytes(device), seconds: monotonicSeconds() };
  }
  return {
    /** Returns a function that stops counting, and reports the total and the files with the most writes. */
    async countWrites() {
      const start = await readCounter();
      return async () => {
        const end = await readCounter();
        const paths = await pathsByInode(mountPoint);
        const window = { fromSeconds: start.seconds, toSeconds: end.seconds };
        const files = attributeWrites(await stopTracing(), paths, window);
        const sum = (entries: typeof files) => entries.reduce((total, [, bytes]) => total + bytes, 0);
        const totalBytes = end.bytes - start.bytes;
        const rows: typeof files = [
          ...files.slice(0, listedFilesMax),
          ["(other files)", sum(files.slice(listedFilesMax))],
          ["(missing from the trace)", totalBytes - sum(files)],
        ];
        const perDay = (bytes: number) => (bytes / 1e6) * (86_400 / (end.seconds - start.seconds));
        return {
          megabytesPerDay: perDay(totalBytes),
          files: rows
            .filter(([, bytes]) => bytes !== 0)
            .map(([file, bytes]) => ({ file, megabytesPerDay: perDay(bytes) })),
        };
      };
    },
  };
}

/** Returns a function that stops perf, and returns the trace. */
async function startTracing(device: string, output: string): Promise<() => Promise<string>> {
  const [major = 0, minor = 0] = readFileSync(`/sys/block/${device}/dev`, "utf8").split(":").map(Number);
  const events = tracepoints.flatMap((name) => ["--event", name, "--filter", `dev == ${(major << 20) | minor}`]);
  const flags = [
    "--all-cpus",
    "--quiet",
    "--no-buildid",
    "--no-bpf-event",
    "--clockid=monotonic",
    `--output=${output}`,
  ];
  // perf starts the command once it is tracing, and stops when the command's stdin closes.
  const perf = Bun.spawn(["perf", "record", ...flags, ...events, "--", "sh", "-c", "echo; read _; true", "perf"], {
    stdin: "pipe",
    stderr: "inherit",
  });
  if ((await perf.stdout.getReader().read()).done)
    throw new Error(`perf cannot record ${tracepoints.join(", ")}; check "perf list"`);
  return async () => {
    await Promise.all([perf.stdin.end(), perf.exited]);
    return mustRun(["perf", "script", `--input=${output}`, "--fields=trace:time,event,trace"]);
  };
}

async function pathsByInode(mountPoint: string): Promise<ReadonlyMap<number, string>> {
  const output = await mustRun(["find", mountPoint, "-xdev", "-ignore_readdir_race", "-printf", "%D\t%i\t%P\n"]);
  const entries = output.split("\n").map((line) => line.split("\t"));
  const own = entries.filter(([device]) => device === entries[0]![0]);
  return new Map(own.map(([, inode, path]) => [Number(inode), path!]));
}
