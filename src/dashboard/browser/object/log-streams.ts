/** Manages the connections that stream container logs. */
import { ApiError } from "#api/index.ts";
import { sleep } from "#lib/base/index.ts";
import { type LogLine, LogReader, type LogSource } from "../../model/log-lines.ts";
import { wellKnownResources } from "../../model/resources.ts";
import { request, runSocket, withQuery } from "../state/api.ts";
import { clock } from "../state/clock.ts";
import { objectApiPath } from "./shared.tsx";

const tailLines = "1000";

interface Stream {
  readonly end: AbortController;
  source: LogSource;
  error?: unknown;
}

export class LogStreams {
  readonly #streams = new Map<string, Stream>();
  readonly #arrived: (readonly LogLine[])[] = [];

  /** Why one of the logs currently cannot be read. */
  get error(): unknown {
    return [...this.#streams.values()].find(({ error }) => error)?.error;
  }

  /** Returns the lines received since the last call. */
  take(): readonly LogLine[] {
    return this.#arrived.splice(0).flat();
  }

  /** Streams these sources, and stops all other streams. */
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

  /**
   * Fetches the log tail over HTTP, because browsers hide WebSocket errors, and then follows the log across restarts.
   */
  async #run(stream: Stream): Promise<void> {
    const { id, pod, container, isPrevious } = stream.source;
    const { signal } = stream.end;
    this.#streams.set(id, stream);
    const reader = new LogReader(`${pod.metadata.name}/${container}`);
    const path = withQuery(objectApiPath(wellKnownResources.pods, pod, "log"), {
      container,
      timestamps: "true",
      tailLines,
    });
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
        // 400 and 404 mean that the container has no log until its state changes.
        const hasNoLog = code === 400 || code === 404;
        readState = hasNoLog ? state : "";
        if (code !== undefined && !hasNoLog) stream.error = error;
        if (code === 403) return;
      }
    }
  }
}
