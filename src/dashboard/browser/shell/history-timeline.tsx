/** The history slider (docs/guides/object-history.md). All pages show the cluster at the selected time. */
import { useEffect, useRef, useState } from "preact/hooks";
import { parseTime } from "#api/index.ts";
import { wellKnownResources } from "../../model/resources.ts";
import { Button, formatDateTime, Select } from "../components/basics.tsx";
import { clock, clockTick } from "../state/clock.ts";
import { useObjects } from "../state/lists.ts";
import { replaceRoute, selectedTime, isViewingHistory } from "../state/navigation.ts";
import { t } from "../state/preferences.ts";

const hourMs = 3_600_000;
const spans = [1, 6, 24, 7 * 24].map((hours) => hours * hourMs);
const steps = 360;
/** Debounce interval, because each new time refetches all lists on the page. */
const restMs = 120;

export function HistoryTimeline({ onClose }: { readonly onClose: () => void }) {
  const chosenMs = isViewingHistory.value ? Date.parse(selectedTime.value) : undefined;
  const [spanMs, setSpanMs] = useState(
    () => spans.find((each) => clock.now() - each <= (chosenMs ?? Infinity)) ?? spans.at(-1)!,
  );
  const [draggedMs, setDraggedMs] = useState<number | undefined>(undefined);
  // Freeze the scale while the past is shown.
  const endMs = useRef(clock.now());
  void clockTick.value;
  if (chosenMs === undefined && draggedMs === undefined) endMs.current = clock.now();
  const foundedMs = useFoundingMs();
  const startMs = Math.max(endMs.current - spanMs, foundedMs);
  const stepMs = Math.max(1, (endMs.current - startMs) / steps);
  const shownMs = draggedMs ?? chosenMs ?? endMs.current;
  useEffect(() => {
    if (draggedMs === undefined) return undefined;
    return clock.after(restMs, () => {
      replaceRoute({ at: draggedMs >= endMs.current ? "" : new Date(draggedMs).toISOString() });
      setDraggedMs(undefined);
    });
  }, [draggedMs]);
  const onType = ({ currentTarget }: Event) => {
    const typedMs = new Date((currentTarget as HTMLInputElement).value).getTime();
    if (typedMs < clock.now()) replaceRoute({ at: new Date(typedMs).toISOString() });
  };
  return (
    <section class={`time-bar ${isViewingHistory.value ? "past" : ""}`} aria-label={t.lookBack}>
      <Select
        label={t.timeSpan}
        value={spanMs}
        onChange={setSpanMs}
        options={spans.map((ms) => [ms, t.lastHours(ms / hourMs)])}
      />
      <input
        type="range"
        min={-steps}
        max={0}
        value={Math.round((shownMs - endMs.current) / stepMs)}
        aria-label={t.moment}
        aria-valuetext={formatDateTime(shownMs)}
        onInput={({ currentTarget }) => setDraggedMs(endMs.current + currentTarget.valueAsNumber * stepMs)}
      />
      <MomentInput ms={shownMs} onChange={onType} />
      <Button look={isViewingHistory.value ? "primary" : undefined} onClick={onClose}>
        {t.backToNow}
      </Button>
    </section>
  );
}

/** Tracks `ms`, except while the user is typing. */
function MomentInput({ ms, onChange }: { readonly ms: number; readonly onChange: (event: Event) => void }) {
  const input = useRef<HTMLInputElement>(null);
  useEffect(() => {
    const local = new Date(ms - new Date(ms).getTimezoneOffset() * 60_000).toISOString().slice(0, 19);
    if (document.activeElement !== input.current) input.current!.value = local;
  }, [ms]);
  return <input ref={input} type="datetime-local" step={1} aria-label={t.exactTime} onChange={onChange} />;
}

/** Returns the cluster's creation time, where the history starts, or 0 if the user may not list namespaces. */
function useFoundingMs(): number {
  const { items } = useObjects(wellKnownResources.namespaces);
  const found = useRef(0);
  const createdMs = parseTime(items.find(({ metadata }) => metadata.name === "default")?.metadata.creationTimestamp);
  // Timestamps are rounded down to seconds.
  if (createdMs !== undefined) found.current = createdMs + 2_000;
  return found.current;
}
