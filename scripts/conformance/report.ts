/** Parses a run's JUnit report, and summarizes it by area. */

export interface SpecResult {
  /** The full text, as `--focus` matches it. */
  readonly name: string;
  /** The summary row that counts this spec, such as `sig-network`. */
  readonly area: string;
  readonly hasPassed: boolean;
  /** Failure message. */
  readonly message: string;
}

/** Returns the specs that ran. The suite's own steps, such as setup, are included only if they failed. */
export function parseJunit(xml: string): readonly SpecResult[] {
  return xml
    .split("<testcase ")
    .slice(1)
    .flatMap((element) => {
      const attribute = (name: string) => unescapeXml(new RegExp(`\\b${name}="([^"]*)"`).exec(element)?.[1] ?? "");
      const name = attribute("name");
      const status = attribute("status");
      const hasPassed = status === "passed";
      if (status === "skipped" || status === "pending" || (hasPassed && !name.startsWith("[It] "))) return [];
      const message = unescapeXml(/<(?:failure|error)\b[^>]*>([^<]*)/.exec(element)?.[1] ?? "");
      const area = /\[(sig-[\w-]+)\]/.exec(name)?.[1] ?? "suite";
      return [{ name: name.replace("[It] ", ""), area, hasPassed, message }];
    });
}

const entities: Readonly<Record<string, string>> = { amp: "&", lt: "<", gt: ">", quot: '"', apos: "'" };

const unescapeXml = (text: string): string =>
  text.replace(/&(#?)(\w+);/g, (whole, hash: string, name: string) =>
    hash ? String.fromCodePoint(Number(`0${name}`)) : (entities[name] ?? whole),
  );

const messageLengthMax = 300;

/** Formats each failure with a truncated message, followed by a table with one row per area. */
export function summarizeSpecs(specs: readonly SpecResult[]): string {
  const failures = specs
    .filter(({ hasPassed }) => !hasPassed)
    .map(({ name, message }) => `FAILED ${name}\n  ${message.replace(/\s+/g, " ").slice(0, messageLengthMax)}\n`);
  const rows = countByArea(specs).map(({ area, passed, failed }) => line(area, String(passed), String(failed)));
  return [...failures, line("AREA", "PASSED", "FAILED"), ...rows].join("\n");
}

export interface AreaCount {
  readonly area: string;
  readonly passed: number;
  readonly failed: number;
}

/** Returns the counts per area in alphabetical order, followed by the total as area `all`. */
export function countByArea(specs: readonly SpecResult[]): readonly AreaCount[] {
  const areas = [...Map.groupBy(specs, ({ area }) => area)].toSorted(([a], [b]) => a.localeCompare(b));
  return [...areas.map(([area, own]) => count(area, own)), count("all", specs)];
}

function count(area: string, specs: readonly SpecResult[]): AreaCount {
  const passed = specs.filter(({ hasPassed }) => hasPassed).length;
  return { area, passed, failed: specs.length - passed };
}

const line = (area: string, passed: string, failed: string): string =>
  area.padEnd(24) + passed.padStart(6) + failed.padStart(8);
