/** An ext4 file system in a file, which loses all unsynced writes when its power is cut. It needs root. */
import {
  closeSync,
  existsSync,
  fstatSync,
  mkdirSync,
  openSync,
  readFileSync,
  realpathSync,
  rmdirSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { assert, type Clock, sleep } from "#lib/base/index.ts";
import { Arena, systemCall, unmountTree } from "#lib/linux/io.ts";
import { runProgramSync } from "./programs.ts";

/** @see ioctl_xfs_goingdown(2), which ext4 implements as EXT4_IOC_SHUTDOWN */
const FS_IOC_SHUTDOWN = 0x8004587d;
const noLogFlush = 2;
const releaseMsMax = 60_000;
const canaryText = "This text was never synced.";

export class LoopDisk {
  /** The mount point. */
  readonly path: string;
  readonly #image: string;
  /** The sysfs file that names the image while it is attached to the last mount's loop device. */
  #backingFile = "";

  /** Creates the sparse image `<path>.img`, and mounts it at `path`. Throws if the machine has no free loop device. */
  constructor(path: string, sizeBytes = 8 * 1024 ** 3) {
    this.path = path;
    writeFileSync(`${path}.img`, "", { flag: "wx", mode: 0o600 });
    this.#image = realpathSync(`${path}.img`);
    truncateSync(this.#image, sizeBytes);
    runProgramSync(["mkfs.ext4", "-q", "-E", "lazy_itable_init=1,lazy_journal_init=1", this.#image]);
    this.#mount();
  }

  /**
   * Shuts the file system down without flushing its journal or cache. Stop its processes first, or they will see errors
   * that a real power cut would not cause.
   */
  cut(): void {
    const fd = openSync(this.path, "r");
    try {
      assert(this.#isImageAt(backingFileOf(fd)), `${this.path} is not on the loop device of ${this.#image}`);
      writeFileSync(this.#canary, canaryText);
      shutDownFileSystem(fd);
    } finally {
      closeSync(fd);
    }
  }

  /** Remounts the disk after `cut`, once its processes have exited. Rejects if an unsynced write survived. */
  async remount(clock: Clock): Promise<void> {
    await this.#unmount(clock);
    this.#mount();
    const hasSurvived = existsSync(this.#canary) && readFileSync(this.#canary, "utf8") === canaryText;
    assert(!hasSurvived, `an unsynced file has survived the power cut of ${this.path}, so the cut proves nothing`);
    rmSync(this.#canary, { force: true });
  }

  /** The bytes that were written to the disk since it was last mounted. */
  get writtenBytes(): number {
    // See Documentation/block/stat.rst in Linux.
    const fields = readFileSync(this.#backingFile.replace("loop/backing_file", "stat"), "utf8").trim().split(/\s+/);
    return Number(fields[6]) * 512;
  }

  async destroy(clock: Clock): Promise<void> {
    await this.#unmount(clock);
    rmSync(this.#image);
  }

  get #canary(): string {
    return join(this.path, "canary");
  }

  /**
   * The kernel frees the loop device when the file system's last reference is dropped, even if this process is killed.
   */
  #mount(): void {
    mkdirSync(this.path);
    runProgramSync(["mount", "-t", "ext4", "-o", "loop,noinit_itable", this.#image, this.path]);
    const fd = openSync(this.path, "r");
    this.#backingFile = backingFileOf(fd);
    closeSync(fd);
  }

  async #unmount(clock: Clock): Promise<void> {
    await unmountTree(this.path);
    // This also detaches the copies of the mount in the namespaces of other machines.
    rmdirSync(this.path);
    for (
      const untilMs = clock.monotonicMs() + releaseMsMax;
      this.#isImageAt(this.#backingFile);
      await sleep(clock, 20)
    ) {
      assert(clock.monotonicMs() < untilMs, `a process still uses ${this.path}`);
    }
  }

  #isImageAt(backingFile: string): boolean {
    try {
      return readFileSync(backingFile, "utf8").trim() === this.#image;
    } catch {
      return false; // The device is no loop device, or is free.
    }
  }
}

/** Discards the unsynced writes of the descriptor's file system, which then fails all I/O until it is mounted again. */
export function shutDownFileSystem(fd: number): void {
  const arena = new Arena();
  try {
    const flags = arena.bytes(new Uint8Array(Uint32Array.of(noLogFlush).buffer));
    systemCall("ioctl", "shut down the file system", fd, FS_IOC_SHUTDOWN, flags);
  } finally {
    arena.release();
  }
}

/** @see makedev(3) for the layout of a device number */
function backingFileOf(fd: number): string {
  const { dev } = fstatSync(fd);
  const major = (dev >>> 8) & 0xfff;
  const minor = (dev & 0xff) | ((dev >>> 12) & 0xfff00);
  return `/sys/dev/block/${major}:${minor}/loop/backing_file`;
}
