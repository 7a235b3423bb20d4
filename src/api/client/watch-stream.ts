/**
 * Splits a watch response into events: one JSON document per line. Chunks may end anywhere, also inside a UTF-8
 * sequence. Blank lines are keep-alives.
 */
import type { KubeObject } from "#api/index.ts";
import { parseJson } from "#lib/base/index.ts";
import type { WatchEvent } from "./types.ts";

/** Objects have at most 1.5 MiB, as in etcd. A longer line means that the peer does not speak the watch protocol. */
export const watchLineLengthMax = 32 * 1024 * 1024;

export class WatchDecodeError extends Error {
  override readonly name = "WatchDecodeError";
}

export interface WatchDecoder<T extends KubeObject> {
  /** Events completed by this chunk, in order. Throws WatchDecodeError on a line that is not an event. */
  push(chunk: Uint8Array): WatchEvent<T>[];
  /** Ends the stream. An incomplete last event is dropped: the next watch sends it again. */
  end(): WatchEvent<T>[];
}

export function createWatchDecoder<T extends KubeObject>(): WatchDecoder<T> {
  const text = new TextDecoder();
  let rest = "";

  const take = (more: string): WatchEvent<T>[] => {
    const firstEnd = more.indexOf("\n");
    if (firstEnd < 0) {
      if (rest.length + more.length > watchLineLengthMax) throw new WatchDecodeError("watch event is too long");
      rest += more;
      return [];
    }
    const lines = (rest + more).split("\n");
    rest = lines.pop()!;
    return lines.filter((line) => line.trim() !== "").map((line) => parseEvent<T>(line));
  };

  return {
    push: (chunk) => take(text.decode(chunk, { stream: true })),
    end() {
      const last = rest;
      rest = "";
      return isWholeDocument(last) ? [parseEvent<T>(last)] : [];
    },
  };
}

function parseEvent<T extends KubeObject>(line: string): WatchEvent<T> {
  let event: WatchEvent<T>;
  try {
    event = parseJson(line) as WatchEvent<T>;
  } catch (error) {
    throw new WatchDecodeError(`watch stream carries a line that is not JSON: ${line.slice(0, 80)}`, { cause: error });
  }
  if (typeof event?.type !== "string" || typeof event.object !== "object" || event.object === null) {
    throw new WatchDecodeError(`watch stream carries a line that is not an event: ${line.slice(0, 80)}`);
  }
  return event;
}

function isWholeDocument(text: string): boolean {
  if (text.trim() === "") return false;
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}
