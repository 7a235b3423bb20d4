/** Cuts a run's log into chunks, which are compressed, skipped and searched independently of each other. */
import { open } from "node:fs/promises";
import { logLimits } from "../../api/index.ts";
import { timeOfRecord } from "./lines.ts";
import { spanOf, type TimeRange } from "./retention.ts";
import type { Gap, Run } from "./run.ts";

export interface RunLog {
  readonly run: Run;
  /** Files in CRI format, oldest first. */
  readonly paths: readonly string[];
  /** Why the first lines, or all lines, may be missing. */
  readonly lossReason?: string | undefined;
}

/** The range includes the exit, and the loss. */
export interface ChunkHeader extends TimeRange {
  readonly run: Run;
  readonly index: number;
  readonly isLast: boolean;
  /** The lines before `endTime` were gone when the log was read. */
  readonly loss?: Pick<Gap, "endTime" | "reason"> | undefined;
}

export interface FileRange {
  readonly path: string;
  readonly offset: number;
  readonly length: number;
}

interface Piece extends FileRange {
  readonly content: Buffer;
}

export type Chunk = Piece & { readonly header: ChunkHeader };

const chunkBytesMax = logLimits.lineLengthMax;
const newline = 0x0a;

/** Yields at least one chunk, because even a silent run has an exit. */
export async function* chunksOf({ run, paths, lossReason }: RunLog): AsyncGenerator<Chunk> {
  let index = 0;
  let latest = run.exit?.time ?? run.startTime;
  const describe = (piece: Piece, isLast: boolean): Chunk => {
    const { content } = piece;
    const first = timeOfRecord(headAt(content, 0)) ?? latest;
    latest = timeOfRecord(headAt(content, startOfRecordBefore(content, content.length))) ?? first;
    const loss = lossReason && index === 0 ? { endTime: first, reason: lossReason } : undefined;
    const range = spanOf([
      { time: first, endTime: latest },
      { time: loss ? run.startTime : first, endTime: isLast && run.exit ? run.exit.time : latest },
    ]);
    return { ...piece, header: { run, index: index++, isLast, loss, ...range } };
  };
  let previous: Piece | undefined;
  for (const path of paths) {
    for await (const piece of piecesOf(path)) {
      if (previous) yield describe(previous, false);
      previous = piece;
    }
  }
  yield describe(previous ?? { path: "/dev/null", offset: 0, length: 0, content: Buffer.alloc(0) }, true);
}

async function* piecesOf(path: string): AsyncGenerator<Piece> {
  await using file = await open(path);
  const { size } = await file.stat();
  for (let offset = 0; offset < size;) {
    const buffer = Buffer.allocUnsafe(Math.min(chunkBytesMax, size - offset));
    const { bytesRead } = await file.read(buffer, 0, buffer.length, offset);
    if (bytesRead === 0) return;
    const length = bytesRead < chunkBytesMax ? bytesRead : endOfLastLine(buffer);
    yield { path, offset, length, content: buffer.subarray(0, length) };
    offset += length;
  }
}

/** A long line consists of several records. They stay together unless they fill the whole buffer. */
function endOfLastLine(buffer: Buffer): number {
  const endOfRecords = buffer.lastIndexOf(newline) + 1;
  for (let end = endOfRecords; end > 0;) {
    const start = startOfRecordBefore(buffer, end);
    if (!/^\S+ \w+ P/.test(headAt(buffer, start))) return end;
    end = start;
  }
  return endOfRecords || buffer.length;
}

const startOfRecordBefore = (buffer: Buffer, end: number): number =>
  end < 2 ? 0 : buffer.lastIndexOf(newline, end - 2) + 1;

const headAt = (buffer: Buffer, start: number): string => buffer.toString("latin1", start, start + 64);
