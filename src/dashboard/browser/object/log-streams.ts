/** The connections that read the logs of containers. */
import { ApiError } from "#api/index.ts";
import { sleep } from "#lib/base/index.ts";
import { type LogLine, LogReader, type LogSource } from "../../model/log-lines.ts";
import { known } from "../../model/resources.ts";
import { request, runSocket, withQuery } from "../state/api.ts";
import { clock } from "../state/clock.ts";
import { pathOfObject } from "./shared.tsx";

const tailLines = "1000";

interface Stream {
  readonly end: AbortController;
  source: LogSource;
  error?: unknown;
}

export class LogStreams {
  readonly #streams = new Map<string, Stream>();
  readonly #arrived: (readonly LogLine[])[] = [];

  /** Says why one of the logs cannot be read at present. */
  get error(): unknown {
    return [...this.#streams.values()].find(({ error }) => error)?.error;
  }

  /** Returns the lines since the last call. */
  take(): readonly LogLine[] {
    return this.#arrived.splice(0).flat();
  }

  /** Ends the streams of all other sources. */
  follow(sources: readonly LogSource[]): void {
    for (const [id, { end }] of this.#streams) {
      if (sources.some((each) => each.id === id)) continue;
      end.abort();
      this.#streams.delete(id);
    }
    for (const source of sources) {
      const running = this.#streams.get(source.id);
      if (running) running.source = source;
      else void this.#run({ end: new AbortController(), source });
    }
  }

  /** Reads the end of the log with a request, whose errors a browser shows. Then follows it, across restarts. */
  async #run(stream: Stream): Promise<void> {
    const { id, pod, container, isPrevious } = stream.source;
    const { signal } = stream.end;
    this.#streams.set(id, stream);
    const reader = new LogReader(`${pod.metadata.name}/${container}`);
    const path = withQuery(pathOfObject(known.pods, pod, "log"), { container, timestamps: "true", tailLines });
    const url = (query: Record<string, string>) => withQuery(path, { sinceTime: reader.resume(), ...query });
    for (let readState = ""; !signal.aborted; await sleep(clock, 1_000)) {
      const { state, isRunning } = stream.source;
      try {
        if (state !== readState) {
          const response = await request(url({ previous: isPrevious ? "true" : "" }), { signal });
          this.#arrived.push(reader.read(await response.text()), isRunning ? [] : reader.finish());
          readState = state;
          stream.error = undefined;
        }
        const decoder = new TextDecoder();
        const onMessage = (bytes: unknown) =>
          this.#arrived.push(reader.read(decoder.decode(bytes as ArrayBuffer, { stream: true })));
        if (isRunning) await runSocket(url({ follow: "true" }), { signal, onMessage });
      } catch (error) {
        const code = error instanceof ApiError ? error.code : undefined;
        // With 400 and 404, the container has no log at this moment, until its state changes.
        const hasNoLog = code === 400 || code === 404;
        readState = hasNoLog ? state : "";
        if (code !== undefined && !hasNoLog) stream.error = error;
        if (code === 403) return;
      }
    }
  }
}
