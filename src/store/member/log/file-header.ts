/** The first frame of every file. It contains JSON, so that `head -c` shows what the file is. */
import { formatVersions } from "#lib/base/index.ts";
import { FormatError } from "../bytes.ts";
import type { ByteWriter } from "../bytes.ts";
import { DiskError } from "./disk.ts";
import { readFrame, writeFrame } from "./frame.ts";
import type { Frame } from "./frame.ts";
import { CorruptionError } from "./identity.ts";
import type { MemberIdentity } from "./identity.ts";

export interface FileHeader extends MemberIdentity {
  readonly type: "log" | "snapshot";
  /** Random initial value for the checksums of the other frames. */
  readonly seed: number;
}

const headerFrame = { seed: 0, sequence: 0 };

export function writeFileHeader(writer: ByteWriter, header: FileHeader): void {
  const text = JSON.stringify({ format: formatVersions.raftLog.writes, ...header });
  writeFrame(writer, headerFrame, (payload) => payload.raw(new TextEncoder().encode(`${text}\n`)));
}

/**
 * Throws CorruptionError for a bad header. A file is renamed into place only after its header is durable, so this cannot be
 * a torn write.
 */
export function readFileHeader(
  bytes: Uint8Array,
  expected: { readonly path: string; readonly type: FileHeader["type"] },
): { readonly header: FileHeader; readonly frame: Frame } {
  const { path, type } = expected;
  const frame = readFrame(bytes, 0, headerFrame);
  if (frame === undefined) throw new CorruptionError(`${path}: its header cannot be read`);
  const header = parse(frame.payload);
  const { readsMin, readsMax } = formatVersions.raftLog;
  if (!(readsMin <= header.format && header.format <= readsMax)) {
    // Not a CorruptionError, because the file must not be replaced.
    const writer = header.format > readsMax ? "a newer" : "an older";
    throw new FormatError(
      `${path} has format ${header.format}; this version reads ${readsMax}. Use ${writer} version.`,
    );
  }
  if (header.type !== type) throw new CorruptionError(`${path} is a ${header.type}, not a ${type}`);
  return { header, frame };
}

/** Returns the error's message. Rethrows errors that are not about corruption or an unreadable file. */
export function describeCorruption(error: unknown): string {
  if (!(error instanceof CorruptionError || error instanceof DiskError)) throw error;
  return error.message;
}

function parse(payload: Uint8Array): FileHeader & { readonly format: number } {
  try {
    return JSON.parse(new TextDecoder().decode(payload)) as FileHeader & { readonly format: number };
  } catch (cause) {
    throw new FormatError("file header is not JSON", { cause });
  }
}
