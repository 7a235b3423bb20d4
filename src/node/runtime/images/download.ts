/**
 * Wraps a response body in a stream that cannot hang, cannot exceed its size, and resumes after a broken connection.
 */
import { type Clock, raceTimeout } from "#lib/base/index.ts";

/** The minimum transfer rate, below which a source is considered stalled. Time spent in the reader does not count. */
export interface MinTransferRate {
  readonly bytesMin: number;
  readonly periodMs: number;
}

export const defaultMinTransferRate: MinTransferRate = { bytesMin: 16 * 1024, periodMs: 30_000 };

export interface DownloadOptions {
  readonly clock: Clock;
  readonly pace: MinTransferRate;
  readonly bytesMax: number;
  /** Requests the rest of the body from `offset`. Returns undefined, or is absent, if the source cannot resume. */
  readonly resume?: (offset: number) => Promise<ReadableStream<Uint8Array> | undefined>;
  /** Creates the error that fails the stream. */
  readonly failed: (detail: string, cause?: unknown) => Error;
}

/** The maximum number of resumes. A download is resumed only if the previous connection made progress. */
const resumesMax = 20;

export function download(body: ReadableStream<Uint8Array>, options: DownloadOptions): ReadableStream<Uint8Array> {
  const { clock, pace, bytesMax, failed } = options;
  let reader = body.getReader();
  let offset = 0;
  let openedAt = 0;
  let resumes = 0;
  let period = { bytes: 0, waitedMs: 0 };
  const cancel = () => void reader.cancel().catch(() => undefined);

  async function read(): Promise<Uint8Array | undefined> {
    const beganMs = clock.monotonicMs();
    const result = await raceTimeout(clock, pace.periodMs - period.waitedMs, {
      result: reader.read(),
      late: undefined,
    });
    if (result === undefined) throw new Error(`received less than ${pace.bytesMin} bytes in ${pace.periodMs / 1000} s`);
    period.bytes += result.value?.byteLength ?? 0;
    period.waitedMs += clock.monotonicMs() - beganMs;
    if (period.bytes >= pace.bytesMin) period = { bytes: 0, waitedMs: 0 };
    return result.value;
  }

  async function readOrResume(): Promise<Uint8Array | undefined> {
    for (;;) {
      try {
        return await read();
      } catch (error) {
        cancel();
        const isWorthIt = offset - openedAt >= pace.bytesMin && ++resumes <= resumesMax;
        const rest = isWorthIt ? await options.resume?.(offset) : undefined;
        if (rest === undefined)
          throw failed(`the download was interrupted after ${offset} bytes: ${reasonOf(error)}`, error);
        reader = rest.getReader();
        openedAt = offset;
        period = { bytes: 0, waitedMs: 0 };
      }
    }
  }

  return new ReadableStream({
    async pull(controller) {
      const chunk = await readOrResume();
      if (chunk === undefined) return controller.close();
      offset += chunk.byteLength;
      if (offset <= bytesMax) return controller.enqueue(chunk);
      cancel();
      throw failed(`the response is longer than ${bytesMax} bytes`);
    },
    cancel,
  });
}

function reasonOf(error: unknown): string {
  const { code, message } = error as NodeJS.ErrnoException;
  return code === "ECONNRESET" ? "unexpected EOF" : message;
}
