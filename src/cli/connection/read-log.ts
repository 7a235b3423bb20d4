import type { Client } from "#api/client/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { concatBytes } from "#lib/base/index.ts";
import { ConnectionError } from "../errors.ts";

/** Connections in a row that may break without delivering anything new. */
const failuresMax = 5;

/**
 * Yields a container's log. `query` has the parameters of `pods/log`. If the server fails while the log is followed,
 * the log continues through another server, without a lost or repeated line.
 *
 * @param afterTime skips the lines up to this time, which is in UTC with nine decimals
 */
export async function* readLog(
  client: Client,
  { metadata: { namespace, name } }: Pod,
  query: URLSearchParams,
  signal?: AbortSignal,
  afterTime?: string,
): AsyncGenerator<Uint8Array> {
  const parameters = new URLSearchParams(query);
  const cursor = query.has("follow") || afterTime ? new LogCursor(query.has("timestamps"), afterTime) : undefined;
  cursor?.rewind(parameters);
  if (cursor) parameters.set("timestamps", "true");
  for (let failures = 0; ;) {
    const { body } = await client.raw(`/api/v1/namespaces/${namespace}/pods/${name}/log?${parameters}`, { signal });
    try {
      for await (const chunk of body ?? []) {
        const news = cursor?.push(chunk) ?? chunk;
        if (news.length === 0) continue;
        failures = 0;
        yield news;
      }
      return;
    } catch (error) {
      if (cursor === undefined || !(error instanceof ConnectionError) || ++failures === failuresMax) throw error;
      cursor.rewind(parameters);
    }
  }
}

const newline = 0x0a;
const space = 0x20;
const timestampLengthMax = 40;

/** The position in a log whose lines start with a timestamp: a time, and a byte count since its first line began. */
class LogCursor {
  readonly #showsTimestamps: boolean;
  #printed = { time: "", bytes: 0 };
  #received = { time: "", bytes: 0 };
  /** The start of the current line, until its timestamp is complete. */
  #head: number[] | undefined = [];

  constructor(showsTimestamps: boolean, afterTime: string | undefined) {
    this.#showsTimestamps = showsTimestamps;
    if (afterTime) this.#printed = { time: afterTime.replace("Z", ""), bytes: Infinity };
  }

  /** Returns the part of the chunk that has not been printed yet. */
  push(chunk: Uint8Array): Uint8Array {
    const parts: Uint8Array[] = [];
    for (let at = 0; at < chunk.length;) {
      if (this.#head === undefined) {
        const end = chunk.indexOf(newline, at) + 1 || chunk.length;
        parts.push(this.#unprinted(chunk.subarray(at, end)));
        at = end;
      } else {
        const byte = chunk[at++]!;
        const length = this.#head.push(byte);
        if (byte === space || byte === newline || length === timestampLengthMax) parts.push(this.#endHead(this.#head));
      }
      if (chunk[at - 1] === newline) this.#head = [];
    }
    return concatBytes(parts);
  }

  /** Changes the parameters so that the next response overlaps with what was printed. */
  rewind(parameters: URLSearchParams): void {
    this.#head = [];
    this.#received = { time: "", bytes: 0 };
    if (this.#printed.time === "") return;
    for (const name of ["tailLines", "sinceSeconds"]) parameters.delete(name);
    parameters.set("sinceTime", this.#printed.time.replace(/\.\d+$/, "Z"));
  }

  #endHead(head: readonly number[]): Uint8Array {
    this.#head = undefined;
    const [, seconds, fraction = "", zone] =
      /^([\d-]{10}T[\d:]{8})\.?(\d*)(Z|[+-][\d:]{5}) $/.exec(String.fromCharCode(...head)) ?? [];
    // containerd writes local times.
    const utc = seconds && zone !== "Z" ? new Date(`${seconds}${zone}`).toJSON()?.slice(0, 19) : seconds;
    const time = utc === undefined ? "" : `${utc}.${fraction.padEnd(9, "0")}`;
    if (time > this.#received.time) this.#received = { time, bytes: 0 };
    return this.#unprinted(Uint8Array.from(time === "" || this.#showsTimestamps ? head : []));
  }

  #unprinted(bytes: Uint8Array): Uint8Array {
    const { time, bytes: before } = this.#received;
    this.#received = { time, bytes: before + bytes.length };
    const printed = this.#printed;
    const overlap = time < printed.time ? Infinity : time === printed.time ? printed.bytes - before : 0;
    if (overlap <= bytes.length) this.#printed = this.#received;
    return bytes.subarray(overlap);
  }
}
