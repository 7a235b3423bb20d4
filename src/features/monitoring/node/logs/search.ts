/**
 * Merges live and archived logs in time order. Segments and chunks wait in a heap under their first time, and are read
 * only when the merge reaches them, so memory depends on how many runs overlap. For the last lines, it runs backward.
 */
import TinyQueue from "tinyqueue";
import { UnreadableFormatError } from "#lib/base/index.ts";
import { type LogHistoryQuery, logLimits, logTimeOf } from "../../api/index.ts";
import { chunksOf, type RunLog } from "./chunks.ts";
import { createLineFilter } from "./lines.ts";
import { type Segment, spanOf, type TimeRange } from "./retention.ts";
import { anythingUntil, type Gap, selectsGap, selectsRun } from "./run.ts";
import { listChunks, readChunk, type StoredChunk } from "./segment.ts";

export interface SearchRequest {
  readonly query: LogHistoryQuery;
  readonly nowMs: number;
  /** These replace any archived chunks of the same runs. */
  readonly live: readonly RunLog[];
  readonly segments: readonly Segment[];
  readonly gaps: readonly Gap[];
}

/** A `LogRecord` without its node. */
interface Found {
  readonly type: "line" | "exit" | "gap";
  readonly time: string;
}

/** `rank` orders equal times: many lines can share a timestamp, and span several chunks. */
type Source = { readonly time: string; readonly rank: number } & (
  | { readonly type: "segment"; readonly segment: Segment }
  | { readonly type: "chunk"; readonly chunk: StoredChunk }
  /** The next record is at the end. */
  | { readonly type: "records"; readonly records: Found[] }
);

const cpuMsMax = 60_000;
/**
 * Several hundred times the usual. The regular expression engine gives up after about 350 ms on a fast core, which looks
 * like a mismatch.
 */
const cpuMsPerChunkMax = 150;
const memoryBytesMax = 384 * 2 ** 20;

/** Yields each record as a line of JSON, and empty strings while it finds nothing. */
export async function* searchLogs(request: SearchRequest): AsyncGenerator<string> {
  const search = new Search(request);
  yield* search.index();
  const { tailLines } = request.query;
  const tail: string[] = [];
  let lines = 0;
  let bytesLeft =
    (tailLines === undefined ? logLimits.responseBytesMax : logLimits.tailBytesMax) - logLimits.recordLengthMax;
  while (!search.isDone && lines !== tailLines) {
    const record = bytesLeft > 0 ? search.step() : search.abandon("the result is too large; narrow the query");
    const text = record ? `${JSON.stringify(record)}\n` : "";
    bytesLeft -= Buffer.byteLength(text);
    if (record?.type === "line") lines++;
    if (record && tailLines !== undefined) tail.push(text);
    else yield text;
  }
  yield* tail.reverse();
}

class Search {
  readonly #request: SearchRequest;
  readonly #isBackward: boolean;
  readonly #range: TimeRange;
  readonly #filter: ReturnType<typeof createLineFilter>;
  readonly #liveIds: ReadonlySet<string>;
  readonly #sources: TinyQueue<Source>;
  /** Read chunks and damaged segments. A run is archived twice if the kubelet crashes before it removes the container. */
  readonly #visited = new Set<string>();
  readonly #startCpuMs = cpuMs();
  #isAbandoned = false;

  constructor(request: SearchRequest) {
    const { sinceMs = 0, untilMs = Date.UTC(9999), grep = "", tailLines } = request.query;
    this.#request = request;
    this.#isBackward = tailLines !== undefined;
    this.#range = { time: logTimeOf(sinceMs), endTime: logTimeOf(untilMs) };
    this.#filter = createLineFilter(grep);
    this.#liveIds = new Set(request.live.map(({ run }) => run.id));
    this.#sources = new TinyQueue<Source>([], (a, b) =>
      a.time === b.time ? a.rank - b.rank : a.time < b.time === this.#isBackward ? 1 : -1,
    );
  }

  get isDone(): boolean {
    return this.#isAbandoned || this.#sources.peek() === undefined;
  }

  /** Finds out which times each file covers. Yields after each file. */
  async *index(): AsyncGenerator<""> {
    const { live, segments, gaps } = this.#request;
    for (const gap of gaps) this.#addGap(gap);
    for (const log of live) {
      for await (const { path, offset, length, header } of chunksOf(log))
        this.#addChunk({ path, offset, length, header });
      yield "";
    }
    for (const segment of segments) {
      const headers = this.#chunksIn(segment).map(({ header }) => header);
      if (headers.length > 0)
        this.#sources.push({ type: "segment", time: this.#entryTime(spanOf(headers)), rank: -Infinity, segment });
      yield "";
    }
  }

  /** Returns the next record, or undefined after it has read a segment or a chunk. */
  step(): Found | undefined {
    const source = this.#sources.pop()!;
    if (source.type === "records") {
      const record = source.records.pop();
      this.#addRecords(source.records, source.rank);
      return record;
    }
    const beforeMs = cpuMs();
    if (beforeMs - this.#startCpuMs > cpuMsMax || process.memoryUsage.rss() > memoryBytesMax)
      return this.abandon("the search ran out of time or memory; narrow the query", source);
    if (source.type === "segment") {
      for (const chunk of this.#chunksIn(source.segment)) this.#addChunk(chunk);
      return undefined;
    }
    const records = this.#recordsOf(source.chunk).filter(({ time }) => this.#overlaps({ time, endTime: time }));
    this.#addRecords(this.#isBackward ? records : records.reverse(), source.rank);
    const isSlow = this.#request.query.grep && cpuMs() - beforeMs > cpuMsPerChunkMax;
    return isSlow ? this.abandon("the pattern is too slow; simplify it", source) : undefined;
  }

  /** Ends the search, and returns a gap for the rest of the range. */
  abandon(reason: string, { time } = this.#sources.peek()!): Found {
    this.#isAbandoned = true;
    const rest = this.#isBackward
      ? { time: this.#range.time, endTime: time }
      : { time, endTime: logTimeOf(this.#request.nowMs) };
    return this.#gapRecord({ object: "*", ...rest, reason: `not searched, because ${reason}` });
  }

  #chunksIn(segment: Segment): readonly StoredChunk[] {
    const chunks: StoredChunk[] = [];
    try {
      for (const chunk of listChunks(segment)) chunks.push(chunk);
    } catch (error) {
      const gap = {
        ...anythingUntil(segment.modifiedMs),
        object: chunks[0]?.header.run.object ?? "*",
        reason: reasonOf(error),
      };
      if (this.#isFirstVisit(segment.path)) this.#addGap(gap);
    }
    return chunks.filter(
      ({ header }) =>
        this.#overlaps(header) && selectsRun(this.#request.query, header.run) && !this.#liveIds.has(header.run.id),
    );
  }

  #recordsOf(chunk: StoredChunk): Found[] {
    const { run, index, time, endTime, isLast, loss } = chunk.header;
    const { object, pod, container, restartCount, exit } = run;
    let content: Buffer;
    try {
      content = readChunk(chunk);
    } catch (error) {
      this.#addGap({ object, time, endTime, reason: reasonOf(error) });
      return [];
    }
    if (!this.#isFirstVisit(`${run.id}/${index}`)) return [];
    if (loss) this.#addGap({ object, time, ...loss });
    const origin = { object, pod, container, restartCount };
    const records = this.#filter(content).map((line): Found => ({ type: "line", ...origin, ...line }));
    if (isLast && exit) records.push({ type: "exit", ...origin, ...exit, time: endTime });
    return records;
  }

  #isFirstVisit(key: string): boolean {
    if (this.#visited.has(key)) return false;
    this.#visited.add(key);
    return true;
  }

  #addChunk(chunk: StoredChunk): void {
    const { header } = chunk;
    const rank = this.#isBackward ? -header.index : header.index;
    if (this.#overlaps(header)) this.#sources.push({ type: "chunk", time: this.#entryTime(header), rank, chunk });
  }

  #addRecords(records: Found[], rank: number): void {
    const next = records.at(-1);
    if (next) this.#sources.push({ type: "records", time: next.time, rank, records });
  }

  #addGap(gap: Gap): void {
    if (!this.#overlaps(gap) || !selectsGap(this.#request.query, gap)) return;
    this.#sources.push({
      type: "records",
      time: this.#entryTime(gap),
      rank: -Infinity,
      records: [this.#gapRecord(gap)],
    });
  }

  /** Clips a gap to the range of the query. */
  #gapRecord(gap: Gap): Found & Gap {
    const [, time = "", endTime = ""] = [gap.time, gap.endTime, this.#range.time, this.#range.endTime].sort();
    return { type: "gap", ...gap, time, endTime };
  }

  /** Returns the time at which the merge reaches a range. */
  #entryTime({ time, endTime }: TimeRange): string {
    return this.#isBackward ? endTime : time;
  }

  #overlaps({ time, endTime }: TimeRange): boolean {
    return endTime >= this.#range.time && time < this.#range.endTime;
  }
}

function reasonOf(error: unknown): string {
  if (error instanceof UnreadableFormatError) return "they were archived by a newer version of kubun";
  return (error as NodeJS.ErrnoException).code === "ENOENT"
    ? "their archive file was deleted"
    : "their archive file is damaged";
}

const cpuMs = (): number => process.cpuUsage().user / 1000;
