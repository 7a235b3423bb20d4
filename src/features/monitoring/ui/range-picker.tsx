/** Chooses the time range, which is kept in the URL. */
import { useMemo, useState } from "preact/hooks";
import { Button, FormField, Select, showConfirmation } from "#dashboard/browser/components/index.ts";
import { clock, navigateTo, route, t } from "#dashboard/browser/state/index.ts";
import { formatRoute } from "#dashboard/model/index.ts";
import { formatRange, parseRange, presetHours, type TimeRange, widenRange } from "./model/range.ts";
import { formatPeriod } from "./shared.tsx";

export interface SelectedRange {
  readonly range: TimeRange;
  /** Absent for a fixed range. */
  readonly hours: number | undefined;
  /** True if the range ends in the present. */
  readonly isOpenEnded: boolean;
  /** Changes when the range changes or is refreshed. */
  readonly version: string;
  readonly refresh: () => void;
}

/** The range stays fixed until it is refreshed, so that logs do not move while they are read. */
export function useSelectedRange(defaultHours: number): SelectedRange {
  const { range: text = "", at } = route.value;
  const [refreshes, setRefreshes] = useState(0);
  const version = `${text} ${at} ${refreshes}`;
  return useMemo(() => {
    const { hours, ...range } = parseRange(text, at ? Date.parse(at) : clock.now(), defaultHours);
    return {
      range,
      hours,
      isOpenEnded: hours !== undefined && !at,
      version,
      refresh: () => setRefreshes(refreshes + 1),
    };
  }, [version]);
}

const showRange = (range: string) => navigateTo(formatRoute({ ...route.value, range, entry: undefined }));

export const selectRange = (range: TimeRange): void => showRange(formatRange(range));

export function RangePicker({ range, hours, refresh }: SelectedRange) {
  const presets = presetHours.map((each) => [each, t.lastHours(each)] as const);
  return (
    <>
      <Select
        label={t.timeRange}
        value={hours ?? 0}
        options={hours ? presets : [[0, formatPeriod(range)], ...presets]}
        onChange={(chosen) => showRange(`${chosen}h`)}
      />
      <Button onClick={() => askForRange(range)}>{t.customRange}</Button>
      {!hours && (
        <Button onClick={() => selectRange(widenRange(range, clock.now(), range.untilMs - range.sinceMs))}>
          {t.zoomOut}
        </Button>
      )}
      <Button icon="restart" label={t.refresh} onClick={refresh} />
    </>
  );
}

function askForRange(range: TimeRange): void {
  const localTime = (ms: number) => new Date(ms - new Date(ms).getTimezoneOffset() * 60_000).toISOString().slice(0, 16);
  const details = (
    <div class="pair">
      {(["sinceMs", "untilMs"] as const).map((name) => (
        <FormField label={t.rangeEnds[name]}>
          {(ids) => <input {...ids} name={name} type="datetime-local" required defaultValue={localTime(range[name])} />}
        </FormField>
      ))}
    </div>
  );
  const act = async (values: Readonly<Record<string, string>>) => {
    const typed = { sinceMs: Date.parse(values["sinceMs"]!), untilMs: Date.parse(values["untilMs"]!) };
    if (!(typed.sinceMs < typed.untilMs)) throw new Error(t.rangeReversed);
    selectRange(typed);
  };
  showConfirmation({ title: t.customRange, details, verb: t.show, act });
}
