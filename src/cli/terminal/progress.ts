/** A progress line on standard error, for work that takes more than a second. */
import { oneLine } from "../output/text.ts";
import type { Io } from "./io.ts";
import { writeStyled } from "./styled.ts";

const showAfterMs = 1000;
const frameMs = 200;
const frames = ["⠋", "⠙", "⠹", "⠸", "⠼", "⠴", "⠦", "⠧", "⠇", "⠏"];
const clearLine = "\r\x1b[K";

/** Updates the progress line, and prints output without garbling it. */
export interface Progress {
  /** Replaces the text of the line. */
  readonly update: (text: string) => void;
  /** Clears the line, then prints to standard output. */
  readonly out: (text: string) => void;
  /** Clears the line, then prints to standard error. */
  readonly error: (text: string) => void;
  /** Clears the line, then calls `Io.write`. */
  readonly write: Io["write"];
}

/** The terminals that are showing a progress line, identified by their `error` function. */
const busy = new WeakSet<Io["error"]>();

/** Prints `Warning: TEXT` to standard error, in place of the progress line if there is one. */
export function printWarning(io: Io, text: string): void {
  if (busy.has(io.error)) writeStyled(io, "stderr", clearLine);
  io.error(`Warning: ${oneLine(text)}\n`);
}

/** Shows `text` while `work` runs, if standard error is a terminal. Nested calls show no line of their own. */
export async function withProgress<T>(io: Io, text: string, work: (progress: Progress) => Promise<T>): Promise<T> {
  if (!io.interactive || busy.has(io.error))
    return work({ update: () => undefined, out: io.out, error: io.error, write: io.write });
  busy.add(io.error);
  const startedAt = performance.now();
  let shown = false;
  let frame = 0;
  const draw = () => {
    const elapsedMs = performance.now() - startedAt;
    if (elapsedMs < showAfterMs) return;
    shown = true;
    frame = (frame + 1) % frames.length;
    writeStyled(io, "stderr", `${clearLine}${frames[frame]} ${oneLine(text)} … ${Math.floor(elapsedMs / 1000)} s`);
  };
  const clear = () => {
    if (shown) writeStyled(io, "stderr", clearLine);
    shown = false;
  };
  const timer = setInterval(draw, frameMs);
  try {
    return await work({
      update: (next) => {
        text = next;
      },
      out: (output) => {
        clear();
        io.out(output);
      },
      error: (output) => {
        clear();
        io.error(output);
      },
      write: (bytes, to) => {
        clear();
        return io.write(bytes, to);
      },
    });
  } finally {
    busy.delete(io.error);
    clearInterval(timer);
    clear();
  }
}
