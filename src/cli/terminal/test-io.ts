/** An `Io` that writes to buffers, for tests. */
import { systemIoDefaults } from "../system/process-io.ts";
import type { Io } from "./io.ts";

export interface BufferIo {
  readonly io: Io;
  /** Returns what was written to standard output so far. */
  text(): string;
  errors(): string;
}

export function bufferIo(given: Partial<Io> = {}): BufferIo {
  let text = "";
  let errors = "";
  const io: Io = {
    out: (more) => {
      text += more;
    },
    error: (more) => {
      errors += more;
    },
    write: async (bytes, to) => {
      const more = new TextDecoder().decode(bytes);
      if (to === "stderr") errors += more;
      else text += more;
    },
    interactive: false,
    canAsk: false,
    ask: async () => "",
    readStdin: async () => "",
    detach: () => undefined,
    signal: new AbortController().signal,
    async *streamStdin() {},
    ...systemIoDefaults,
    ...given,
  };
  return { io, text: () => text, errors: () => errors };
}
