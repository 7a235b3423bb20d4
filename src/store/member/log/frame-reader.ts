/** Reads the frames of a log segment or snapshot in order, without loading the whole file. */
import type { DiskFile } from "./disk.ts";
import { type FileHeader, readFileHeader } from "./file-header.ts";
import { readFrame } from "./frame.ts";
import { CorruptionError, type MemberIdentity } from "./identity.ts";

export interface FramedFile {
  readonly path: string;
  readonly type: FileHeader["type"];
  /** Sequence number of the first frame after the header. */
  readonly firstSequence: number;
}

/** A file that a running member needs for its next start. */
export interface LiveFile extends FramedFile {
  /** The offset up to which the file holds durable frames. */
  readonly end: number;
  /** At least `end`. Includes the preallocated space of the active segment. */
  readonly sizeBytes: number;
}

/** Read size. A single frame may be larger. */
export const readStepBytes = 1024 * 1024;

export class FrameReader {
  readonly #path: string;
  readonly #file: DiskFile;
  readonly #seed: number;
  readonly identity: MemberIdentity;
  /** Read-ahead buffer, starting at file offset `#offset`. */
  #bytes: Uint8Array;
  #offset = 0;
  /** Position within `#bytes`. */
  #at: number;
  #sequence: number;

  private constructor({ path, type, firstSequence }: FramedFile, file: DiskFile, bytes: Uint8Array) {
    const { header, frame } = readFileHeader(bytes, { path, type });
    this.#path = path;
    this.#file = file;
    this.#seed = header.seed;
    this.identity = header;
    this.#sequence = firstSequence;
    this.#bytes = bytes;
    this.#at = frame.end;
  }

  static async open(expected: FramedFile, file: DiskFile): Promise<FrameReader> {
    return new FrameReader(expected, file, await file.read(0, readStepBytes));
  }

  /** File offset of the next frame. */
  get position(): number {
    return this.#offset + this.#at;
  }

  /** Returns the next payload, or undefined at the end of the file. Throws CorruptionError. */
  async next(): Promise<Uint8Array | undefined> {
    for (let length = readStepBytes; ; length *= 2) {
      const id = { seed: this.#seed, sequence: this.#sequence };
      const frame = readFrame(this.#bytes, this.#at, id);
      if (frame !== undefined) {
        this.#at = frame.end;
        this.#sequence++;
        return frame.payload;
      }
      const { position } = this;
      if (position === this.#file.sizeBytes) return undefined;
      const isAllRead = this.#offset + this.#bytes.length === this.#file.sizeBytes;
      if (isAllRead) throw this.damage();
      this.#bytes = await this.#file.read(position, length);
      // The file was truncated after it was opened.
      if (this.#bytes.length < Math.min(length, this.#file.sizeBytes - position)) throw this.damage();
      this.#offset = position;
      this.#at = 0;
    }
  }

  damage(cause?: unknown): CorruptionError {
    return new CorruptionError(`${this.#path} is damaged`, { cause });
  }
}
