/** Attributes a block device's writes to files, by replaying ext4's allocations. Pure. */
import { ext4BlockBytes, sectorBytes } from "../support/routed-cluster.ts";

export const tracepoints = ["ext4:ext4_allocate_inode", "ext4:ext4_allocate_blocks", "block:block_bio_queue"];

/** ext4 reuses inode numbers, so each allocation creates a new object. */
interface TracedFile {
  readonly inode: number;
  readonly parent: TracedFile | undefined;
}

/**
 * Paths that differ only in an ID or a sequence number are combined. Deleted files are listed under their nearest
 * remaining directory.
 *
 * @param trace the output of `perf script` since the file system was created
 * @param paths the files that exist at the end, by inode number
 * @returns the bytes written within the window, largest first
 */
export function attributeWrites(
  trace: string,
  paths: ReadonlyMap<number, string>,
  { fromSeconds, toSeconds }: Readonly<Record<"fromSeconds" | "toSeconds", number>>,
): readonly (readonly [file: string, bytes: number])[] {
  const filesByInode = new Map<number, TracedFile>();
  const filesByBlock = new Map<number, TracedFile | undefined>();
  const written = new Map<TracedFile | string, number>();
  for (const line of trace.split("\n")) {
    const field = (name: string) => Number(new RegExp(` ${name} (\\d+)`).exec(line)![1]);
    const seconds = Number.parseFloat(line);
    const write = /block_bio_queue: +\S+ F?W\w* (\d+) \+ (\d+)/.exec(line);
    if (line.includes("ext4_allocate_inode:")) {
      filesByInode.set(field("ino"), { inode: field("ino"), parent: filesByInode.get(field("dir")) });
    } else if (line.includes("ext4_allocate_blocks:")) {
      const first = field("block");
      const count = field("len");
      const file = filesByInode.get(field("ino"));
      for (let block = first; block < first + count; block++) filesByBlock.set(block, file);
    } else if (write && seconds >= fromSeconds && seconds < toSeconds) {
      const first = Number(write[1]);
      const count = Number(write[2]);
      const overhead = line.includes("[jbd2/") ? "(ext4 journal)" : "(ext4 metadata)";
      for (let sector = first; sector < first + count; sector++) {
        const owner = filesByBlock.get(Math.floor((sector * sectorBytes) / ext4BlockBytes)) ?? overhead;
        written.set(owner, (written.get(owner) ?? 0) + sectorBytes);
      }
    }
  }

  function nameOf(file: TracedFile | undefined, suffix = ""): string {
    if (!file) return "(deleted files)";
    const path = filesByInode.get(file.inode) === file ? paths.get(file.inode) : undefined;
    if (path === undefined) return nameOf(file.parent, "/(deleted files)");
    return path.replace(/\b[0-9a-f][0-9a-f-]{7,}\b|\b\d+\b/g, "N") + suffix;
  }
  const groups = Map.groupBy(written, ([owner]) => (typeof owner === "string" ? owner : nameOf(owner)));
  return [...groups]
    .map(([name, entries]) => [name, entries.reduce((sum, [, bytes]) => sum + bytes, 0)] as const)
    .sort(([, left], [, right]) => right - left);
}
