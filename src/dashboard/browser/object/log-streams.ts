/** Manages the connections that stream container logs. */
import { ApiError } from "#api/index.ts";
import { sleep } from "#lib/base/index.ts";
import { type LogLine, LogReader, type LogSource } from "../../model/log-lines.ts";
import { objectApiPath, wellKnownResources } from "../../model/resources.ts";
import { request, runSocket, withQuery } from "../state/api.ts";
import { clock } from "../state/clock.ts";
import { watchLifetime } from "../state/connection.ts";

const tailLines = 1000;
const probePauseMs = 4_000;
const probeTimeoutMs = 4_000;

/**
 * A request to a dead node hangs, and a browser queues its other connections behind it. So each node is probed with one
 * request, and its streams are open only while it answers.
 */
interface NodeLink {
  /** Aborts when the node stops answering. Absent before the first answer. */
  up?: AbortController | undefined;
  isSilent: boolean;
  /** Resolves when the next probe ends. */
  probed: PromiseWithResolvers<void>;
}

interface Stream {
  readonly end: AbortController;
  source: LogSource;
  error?: unknown;
  running?: Promise<void>;
}

const nodeOf = ({ pod }: LogSource): string => pod.spec.nodeName ?? "";
const logPathOf = ({ pod, container }: LogSource): string =>
  withQuery(objectApiPath(wellKnownResources.pods, pod, "log"), { container });

export class LogStreams {
  readonly #streams = new Map<string, Stream>();
  readonly #arrived: (readonly LogLine[])[] = [];

  readonly #links = new Map<string, NodeLink>();
  /** A container has more lines than were fetched. */
  isCut = false;

  get silentNodes(): readonly string[] {
    return [...this.#links].flatMap(([node, { isSilent }]) => (isSilent ? [node] : []));
  }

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
      else this.#streams.set(source.id, { end: new AbortController(), source });
      if (!this.#links.has(nodeOf(source))) void this.#probe(nodeOf(source));
    }
    for (const stream of this.#streams.values()) stream.running ??= this.#run(stream);
  }

  /** Runs while the node has a stream. */
  async #probe(node: string): Promise<void> {
    const link: NodeLink = { isSilent: false, probed: Promise.withResolvers() };
    this.#links.set(node, link);
    for (; ; await sleep(clock, probePauseMs)) {
      const own = [...this.#streams.values()].map(({ source }) => source).filter((each) => nodeOf(each) === node);
      const source = own.find(({ isRunning }) => isRunning) ?? own[0];
      if (source === undefined) break;
      const path = withQuery(logPathOf(source), { tailLines: "0" });
      link.isSilent = await request(path, { signal: AbortSignal.timeout(probeTimeoutMs) }).then(
        () => false,
        (error: unknown) => !(error instanceof ApiError) || error.code >= 500,
      );
      if (link.isSilent) link.up?.abort();
      link.up = link.isSilent ? undefined : (link.up ?? new AbortController());
      link.probed.resolve();
      link.probed = Promise.withResolvers();
    }
    this.#links.delete(node);
  }

  /**
   * Fetches the log tail over HTTP, because browsers hide WebSocket errors, and then follows the log across restarts.
   */
  async #run(stream: Stream): Promise<void> {
    const { pod, container, isPrevious } = stream.source;
    const reader = new LogReader(`${pod.metadata.name}/${container}`);
    const path = withQuery(logPathOf(stream.source), { timestamps: "true", tailLines: String(tailLines) });
    const url = (query: Record<string, string>) => withQuery(path, { sinceTime: reader.resume(), ...query });
    for (let readState = ""; !stream.end.signal.aborted; await sleep(clock, 1_000)) {
      const link = this.#links.get(nodeOf(stream.source))!;
      while (link.up === undefined) await link.probed.promise;
      const { state, isRunning } = stream.source;
      const signal = AbortSignal.any([stream.end.signal, link.up.signal, watchLifetime()]);
      try {
        if (state !== readState) {
          const response = await request(url({ previous: isPrevious ? "true" : "" }), { signal });
          const lines = reader.read(await response.text());
          this.isCut ||= lines.length >= tailLines;
          this.#arrived.push(lines, isRunning ? [] : reader.finish());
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
