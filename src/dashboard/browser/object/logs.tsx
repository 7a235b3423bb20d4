/** A live, merged log view of all containers in a set of pods. */
import { useEffect, useLayoutEffect, useMemo, useState } from "preact/hooks";
import { ApiError } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { sleep } from "#lib/base/index.ts";
import { filterMatcherOf, sortedBy } from "../../model/filter.ts";
import type { ListState } from "../../model/live-list.ts";
import {
  type LogLine,
  type LogSource,
  logSourceLabels,
  logSources,
  logViewerLinesMax,
  mergeLogLines,
  wantedWordsOf,
  withFoundLines,
} from "../../model/log-lines.ts";
import { Button, EmptyState, ErrorNotice, FilterInput, Loading, Notice, Select } from "../components/basics.tsx";
import { useVirtualScroll } from "../components/window.ts";
import { clock } from "../state/clock.ts";
import { composition } from "../state/composition.ts";
import { useAsyncResult } from "../state/lists.ts";
import { saveFile } from "../state/save-file.ts";
import { route } from "../state/navigation.ts";
import { t } from "../state/preferences.ts";
import { LogStreams } from "./log-streams.ts";
import { LogText } from "../components/log-text.tsx";

const streamsMax = 24;
/** Must equal the height of `.log-line` in pages.css. */
const lineHeight = 20;

/** `name` is the name of the downloaded file, without its extension. */
export function Logs({ name, pods }: { readonly name: string; readonly pods: ListState<Pod> }) {
  const [container, setContainer] = useState("");
  const [isPrevious, setPrevious] = useState(false);
  const all = useMemo(() => logSources(pods.items, isPrevious), [pods, isPrevious]);
  const sources = all.filter((each) => container === "" || each.container === container);
  const { lines: streamed, error, ...state } = useLines(sources.slice(0, streamsMax), `${container} ${isPrevious}`);
  const { filter } = route.value;
  const found = useSearch(pods.items, isPrevious ? "" : filter);
  const lines = useMemo(() => {
    const older = found.value?.lines.filter(({ source }) => container === "" || source.endsWith(`/${container}`));
    return older ? withFoundLines(streamed, older) : streamed;
  }, [streamed, found.value, container]);
  const shown = useMemo(() => {
    const matches = filterMatcherOf(filter);
    return filter === "" ? lines : lines.filter(({ text }) => matches(text.toLowerCase()));
  }, [lines, filter]);
  const silentNodes = [...new Set([...state.silentNodes, ...(found.value?.silentNodes ?? [])])];
  const isCut = found.value ? found.value.isCut : state.isCut || streamed.length === logViewerLinesMax;
  const labels = useMemo(() => logSourceLabels([...new Set(lines.map(({ source }) => source))].sort()), [lines]);
  const containers = [...new Set(all.map((each) => each.container))];
  return (
    <>
      <div class="actions">
        <FilterInput label={t.searchLogs} />
        {containers.length > 1 && (
          <Select
            label={t.container}
            value={container}
            onChange={setContainer}
            options={["", ...containers].map((each) => [each, each || t.allContainers])}
          />
        )}
        <Button icon="history" isPressed={isPrevious} onClick={() => setPrevious(!isPrevious)}>
          {t.previousRun}
        </Button>
        <Button icon="download" label={t.download} onClick={() => download(`${name}.log`, shown)} />
        <span class="muted">
          <span>{t.lineCount(shown.length)}</span> {found.isPending ? t.searching : isCut && t.earlierLinesHidden}
        </span>
      </div>
      <ErrorNotice error={pods.error ?? error ?? found.error} />
      {silentNodes.length > 0 && <Notice tone="busy">{t.logsOfSilentNodes(silentNodes.join(", "))}</Notice>}
      {sources.length > streamsMax && <Notice tone="idle">{t.someStreams(streamsMax, sources.length)}</Notice>}
      {pods.isComplete ? (
        <LogView lines={shown} filter={filter} labels={labels} isSearching={found.isPending} />
      ) : (
        <Loading />
      )}
    </>
  );
}

const typingPauseMs = 300;

/** Asks the cluster for the filter's longest word, because the page has only the last lines. */
function useSearch(pods: readonly Pod[], filter: string) {
  const [word] = sortedBy(wantedWordsOf(filter), ({ length }) => length, true);
  const key = word && pods.length > 0 ? `${word} ${pods.map(({ metadata }) => metadata.uid).join()}` : undefined;
  const { value, error } = useAsyncResult(key, async (signal) => {
    await sleep(clock, typingPauseMs);
    return composition.searchLogs(pods, word!, signal);
  });
  const isPending = key !== undefined && (value ?? error) === undefined;
  // A simulated cluster keeps no log history, so the page has all that there is.
  return { value, isPending, error: error instanceof ApiError && error.code === 404 ? undefined : error };
}

/** Lines from deleted pods are kept until `view` changes. */
function useLines(sources: readonly LogSource[], view: string) {
  const [lines, setLines] = useState<readonly LogLine[]>([]);
  const [error, setError] = useState<unknown>(undefined);
  const [silentNodes, setSilentNodes] = useState("");
  const streams = useMemo(() => new LogStreams(), [view]);
  useEffect(() => {
    setLines([]);
    const timer = setInterval(() => {
      const added = streams.take();
      if (added.length > 0) setLines((old) => mergeLogLines(old, added));
      setError(streams.error);
      setSilentNodes(streams.silentNodes.join());
    }, 150);
    return () => {
      clearInterval(timer);
      streams.follow([]);
    };
  }, [streams]);
  useEffect(() => streams.follow(sources));
  return { lines, error, isCut: streams.isCut, silentNodes: silentNodes.split(",").filter(Boolean) };
}

interface LogViewProps {
  readonly lines: readonly LogLine[];
  readonly filter: string;
  readonly labels: ReadonlyMap<string, string>;
  readonly isSearching: boolean;
}

/** Follows the newest line until the user scrolls up. The view then freezes, even as old lines are dropped. */
function LogView({ lines: newest, filter, labels, isSearching }: LogViewProps) {
  const [held, setHeld] = useState<readonly LogLine[] | undefined>(undefined);
  useEffect(() => setHeld(undefined), [filter, newest.length === 0]);
  const lines = held ?? newest;
  const sources = [...labels.keys()];
  const { scroller, first, end } = useVirtualScroll(lines.length, lineHeight);
  useLayoutEffect(() => {
    if (!held) scroller.current!.scrollTop = lines.length * lineHeight;
  }, [lines, held]);
  const onScroll = ({ currentTarget }: Event) => {
    const { scrollHeight, scrollTop, clientHeight } = currentTarget as Element;
    setHeld(scrollHeight - scrollTop - clientHeight < 2 * lineHeight ? undefined : lines);
  };
  return (
    <div class="logs">
      <div ref={scroller} role="log" aria-live="off" aria-label={t.tabs.logs} tabIndex={0} onScroll={onScroll}>
        {lines.length === 0 && (
          <EmptyState>{filter === "" ? t.noLines : isSearching ? t.searching : t.nothingFound}</EmptyState>
        )}
        <div style={{ height: `${lines.length * lineHeight}px`, paddingTop: `${first * lineHeight}px` }}>
          {lines.slice(first, end).map(({ time, source, text }) => (
            <div class="log-line">
              <span class="muted">{time && new Date(time).toTimeString().slice(0, 8)} </span>
              <LogText
                source={source}
                label={labels.get(source) ?? source}
                colorIndex={sources.indexOf(source)}
                text={text}
                filter={filter}
              />
            </div>
          ))}
        </div>
      </div>
      {held && (
        <Button look="primary" icon="down" onClick={() => setHeld(undefined)}>
          {t.follow}
        </Button>
      )}
    </div>
  );
}

function download(name: string, lines: readonly LogLine[]): void {
  saveFile(
    name,
    lines.map(({ time, source, text }) => `${time} ${source} ${text}\n`),
  );
}
