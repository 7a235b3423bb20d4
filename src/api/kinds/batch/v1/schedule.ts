/** Parses cron schedules, with the same error messages as upstream's parser. */
import { lookupTable, parseDuration } from "#lib/base/index.ts";

interface FieldRules {
  readonly min: number;
  readonly max: number;
  readonly names?: ReadonlyMap<string, number>;
}

const numbered = (names: string, first: number): Map<string, number> =>
  new Map(names.split(" ").map((name, index) => [name, index + first]));

const fields: readonly FieldRules[] = [
  { min: 0, max: 59 },
  { min: 0, max: 23 },
  { min: 1, max: 31 },
  { min: 1, max: 12, names: numbered("jan feb mar apr may jun jul aug sep oct nov dec", 1) },
  { min: 0, max: 6, names: numbered("sun mon tue wed thu fri sat", 0) },
];

const descriptors = lookupTable<string>({
  "@yearly": "0 0 1 1 *",
  "@annually": "0 0 1 1 *",
  "@monthly": "0 0 1 * *",
  "@weekly": "0 0 * * 0",
  "@daily": "0 0 * * *",
  "@midnight": "0 0 * * *",
  "@hourly": "0 * * * *",
});
const every = "@every ";

export type Schedule =
  | { readonly type: "every"; readonly periodMs: number }
  | {
      readonly type: "calendar";
      /** The time zone embedded in the schedule string, which predates the `timeZone` field. */
      readonly timeZone: string | undefined;
      readonly minutes: ReadonlySet<number>;
      readonly hours: ReadonlySet<number>;
      readonly days: ReadonlySet<number>;
      readonly months: ReadonlySet<number>;
      readonly weekdays: ReadonlySet<number>;
      /** True if both day of month and day of week are restricted. A day then needs to match only one of them. */
      readonly isEitherDay: boolean;
    };

/** Returns the schedule, or a message if the text is invalid. */
export function parseSchedule(schedule: string): Schedule | string {
  if (schedule === "") return "empty spec string";
  let rest = schedule;
  const zone = /^(?:CRON_TZ|TZ)=(\S*)(?: |$)/.exec(schedule);
  if (zone) {
    if (!isTimeZone(zone[1] ?? "")) return `provided bad location ${zone[1]}: unknown time zone ${zone[1]}`;
    rest = schedule.slice(zone[0].length).trim();
  }
  if (rest.startsWith(every)) return parseEvery(rest.slice(every.length));
  if (rest.startsWith("@")) {
    const meaning = descriptors[rest];
    if (meaning === undefined) return `unrecognized descriptor: ${rest}`;
    rest = meaning;
  }
  const parts = rest.split(/\s+/).filter((part) => part !== "");
  if (parts.length !== fields.length) {
    return `expected exactly ${fields.length} fields, found ${parts.length}: [${parts.join(" ")}]`;
  }
  const parsed: Field[] = [];
  for (const [index, rules] of fields.entries()) {
    const field = parseField(parts[index]!, rules);
    if (typeof field === "string") return field;
    parsed.push(field);
  }
  const [minutes, hours, days, months, weekdays] = parsed as [Field, Field, Field, Field, Field];
  return {
    type: "calendar",
    timeZone: zone?.[1],
    minutes: minutes.values,
    hours: hours.values,
    days: days.values,
    months: months.values,
    weekdays: weekdays.values,
    isEitherDay: !days.isStar && !weekdays.isStar,
  };
}

function parseEvery(text: string): Schedule | string {
  const ms = parseDuration(text);
  if (ms === undefined) {
    return `failed to parse duration ${every}${text}: time: invalid duration ${JSON.stringify(text)}`;
  }
  // Round the period down to whole seconds, with a minimum of one.
  return { type: "every", periodMs: Math.max(1, Math.floor(ms / 1_000)) * 1_000 };
}

interface Field {
  readonly values: Set<number>;
  readonly isStar: boolean;
}

function parseField(text: string, rules: FieldRules): Field | string {
  const values = new Set<number>();
  let isStar = false;
  for (const part of text.split(",").filter((each) => each !== "")) {
    const range = parseRange(part, rules);
    if (typeof range === "string") return range;
    for (let value = range.low; value <= range.high; value += range.step) values.add(value);
    isStar ||= range.isStar;
  }
  return { values, isStar };
}

/** Parses `5`, `1-5`, `*`, each with or without `/step`. */
function parseRange(text: string, rules: FieldRules) {
  const [range = "", stepText, ...moreSteps] = text.split("/");
  const [lowText = "", highText, ...moreHyphens] = range.split("-");
  if (moreHyphens.length > 0) return `too many hyphens: ${text}`;
  let { min: low, max: high } = rules;
  const isAll = lowText === "*" || lowText === "?";
  if (!isAll) {
    const first = numberOf(lowText, rules.names);
    if (typeof first === "string") return first;
    low = first;
    const last = highText === undefined ? undefined : numberOf(highText, rules.names);
    if (typeof last === "string") return last;
    // `5/10` means from 5 to the maximum.
    high = last ?? (stepText === undefined ? first : rules.max);
  }
  if (moreSteps.length > 0) return `too many slashes: ${text}`;
  const step = stepText === undefined ? 1 : numberOf(stepText, undefined);
  if (typeof step === "string") return step;
  if (low < rules.min) return `beginning of range (${low}) below minimum (${rules.min}): ${text}`;
  if (high > rules.max) return `end of range (${high}) above maximum (${rules.max}): ${text}`;
  if (low > high) return `beginning of range (${low}) beyond end of range (${high}): ${text}`;
  if (step === 0) return `step of range should be a positive number: ${text}`;
  return { low, high, step, isStar: isAll && step === 1 };
}

function numberOf(text: string, names: FieldRules["names"]): number | string {
  const named = names?.get(text.toLowerCase());
  if (named !== undefined) return named;
  if (!/^[+-]?\d+$/.test(text)) {
    return `failed to parse int from ${text}: strconv.Atoi: parsing ${JSON.stringify(text)}: invalid syntax`;
  }
  const value = Number(text);
  return value < 0 ? `negative number (${value}) not allowed: ${text}` : value;
}

export function isTimeZone(name: string): boolean {
  try {
    new Intl.DateTimeFormat("en", { timeZone: name });
    return true;
  } catch {
    return false;
  }
}
