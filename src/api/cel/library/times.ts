/** Methods for parts of timestamps and durations, such as `getHours`. The default time zone is UTC. */
import { EvaluationError } from "../errors.ts";
import { memberOverload, type Overload } from "../functions.ts";
import type { Duration, Timestamp } from "../values.ts";

const nanosPerMs = 1_000_000n;
const msPerDay = 86_400_000;

/** Each function receives a Date that is shifted so that its UTC fields show local time in the requested zone. */
const parts: Readonly<Record<string, (time: Date) => number>> = {
  getFullYear: (time) => time.getUTCFullYear(),
  getMonth: (time) => time.getUTCMonth(),
  getDayOfYear: (time) => Math.floor((time.getTime() - Date.UTC(time.getUTCFullYear(), 0)) / msPerDay),
  getDayOfMonth: (time) => time.getUTCDate() - 1,
  getDate: (time) => time.getUTCDate(),
  getDayOfWeek: (time) => time.getUTCDay(),
  getHours: (time) => time.getUTCHours(),
  getMinutes: (time) => time.getUTCMinutes(),
  getSeconds: (time) => time.getUTCSeconds(),
  getMilliseconds: (time) => time.getUTCMilliseconds(),
};

const units: Readonly<Record<string, bigint>> = {
  getHours: 3_600_000n,
  getMinutes: 60_000n,
  getSeconds: 1000n,
  getMilliseconds: 1n,
};

export const timeLibrary: readonly Overload[] = [
  ...Object.entries(parts).flatMap(([name, part]) => [
    memberOverload(`timestamp.${name}(): int`, (time: Timestamp) => BigInt(part(new Date(toMs(time))))),
    memberOverload(`timestamp.${name}(string): int`, (time: Timestamp, zone: string) => {
      const ms = toMs(time);
      return BigInt(part(new Date(ms + offsetMs(zone, ms))));
    }),
  ]),
  ...Object.entries(units).map(([name, unit]) =>
    memberOverload(`duration.${name}(): int`, ({ nanos }: Duration) => nanos / (unit * nanosPerMs)),
  ),
];

/** Rounds down, even for times before 1970. */
function toMs({ nanos }: Timestamp): number {
  const rest = ((nanos % nanosPerMs) + nanosPerMs) % nanosPerMs;
  return Number((nanos - rest) / nanosPerMs);
}

/** Returns the offset of a zone such as `America/New_York`, `-05:30` or `02:00` at a time. */
function offsetMs(zone: string, ms: number): number {
  const [, sign, hours, minutes] = /^([+-]?)(\d{1,2}):(\d{2})$/.exec(zone) ?? [];
  if (hours !== undefined) return (sign === "-" ? -1 : 1) * (Number(hours) * 60 + Number(minutes)) * 60_000;
  if (zone === "" || zone === "UTC") return 0;
  try {
    const format = new Intl.DateTimeFormat("en-US", { timeZone: zone, timeZoneName: "longOffset" });
    const name = format.formatToParts(ms).find(({ type }) => type === "timeZoneName")?.value ?? "";
    const offset = name.replace("GMT", "");
    return offset === "" ? 0 : offsetMs(offset.slice(0, 6), ms);
  } catch {
    throw new EvaluationError(`unknown time zone ${zone}`);
  }
}
