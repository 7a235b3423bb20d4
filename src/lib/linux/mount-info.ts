/** A line of `/proc/<pid>/mountinfo`. */
export interface MountEntry {
  readonly id: number;
  readonly parentId: number;
  /** `major:minor` of the superblock. Bind mounts share it with their source. */
  readonly device: string;
  /** The path within the file system that is mounted here. */
  readonly root: string;
  /** The mount point, relative to the root directory of the process. */
  readonly point: string;
  readonly type: string;
  /** A device such as `/dev/sda1`, a share such as `nas:/export`, or any name. */
  readonly source: string;
  /** The per-mount flag, not the superblock's. */
  readonly isReadOnly: boolean;
  /** The per-mount options, such as `noexec`. */
  readonly options: readonly string[];
  readonly isShared: boolean;
}

/** @see https://man7.org/linux/man-pages/man5/proc_pid_mountinfo.5.html */
export function parseMountInfo(text: string): readonly MountEntry[] {
  return [...text.matchAll(/^(\d+) (\d+) ([^ ]+) ([^ ]+) ([^ ]+) (r[ow][^ ]*)(.*?) - ([^ ]+) ?([^ \n]*)/gm)].map(
    ([
      ,
      id,
      parentId,
      device = "",
      root = "",
      point = "",
      options = "",
      optionalFields = "",
      type = "",
      source = "",
    ]) => ({
      id: Number(id),
      parentId: Number(parentId),
      device,
      root: unescape(root),
      point: unescape(point),
      type,
      source: unescape(source),
      isReadOnly: options.startsWith("ro"),
      options: options.split(","),
      isShared: optionalFields.includes(" shared:"),
    }),
  );
}

/** The kernel escapes space, tab, newline and backslash as octal numbers. */
const unescape = (path: string): string =>
  path.replace(/\\([0-7]{3})/g, (_, digits: string) => String.fromCharCode(parseInt(digits, 8)));
