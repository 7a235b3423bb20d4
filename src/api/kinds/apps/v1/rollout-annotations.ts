/** Deployment annotations that enable guarded rollouts (docs/guides/continuous-deployment.md). */
import { parseDuration } from "#lib/base/index.ts";
import type { KubeObject } from "#api/meta/object.ts";
import { type FieldError, invalidValue } from "#api/meta/status.ts";

export interface RolloutGuard {
  /** The new version's share of requests at each step. Empty if there is no canary. */
  readonly canaryPercents: readonly number[];
  /** How long each step, and the completed rollout, is observed. */
  readonly observeMs: number;
  /** The new version's error rate may exceed the old version's by this many percentage points. */
  readonly errorPercentMax: number;
}

interface Setting<T> {
  /** Returns undefined if the text is not valid. */
  readonly parse: (text: string) => T | undefined;
  readonly expected: string;
}

const stepsMax = 20;

const onOrOff: Setting<boolean> = {
  parse: (text) => (text === "true" ? true : text === "false" ? false : undefined),
  expected: 'must be "true" or "false"',
};

const percentOf = (text: string): number => Number(/^\s*(\d{1,3}(?:\.\d+)?)%\s*$/.exec(text)?.[1]);
const onlyIf = <T>(value: T, isValid: boolean): T | undefined => (isValid ? value : undefined);

const settings = {
  "auto-rollback": onOrOff,
  "replace-before-eviction": onOrOff,
  "restart-on-change": onOrOff,
  canary: {
    parse(text) {
      const percents = text.split(",", stepsMax + 1).map(percentOf);
      const isRising = percents.every((each, at) => Number.isInteger(each) && each > (percents[at - 1] ?? 0));
      return onlyIf(percents, isRising && percents.length <= stepsMax && percents.at(-1)! <= 100);
    },
    expected: `must be at most ${stepsMax} rising percentages, such as 10%,50%`,
  } satisfies Setting<readonly number[]>,
  "observe-for": {
    parse: (text) => onlyIf(parseDuration(text), (parseDuration(text) ?? 0) >= 1000),
    expected: "must be a duration of at least a second, such as 5m",
  } satisfies Setting<number>,
  "max-error-rate": {
    parse: (text) => onlyIf(percentOf(text), percentOf(text) <= 100),
    expected: "must be a percentage, such as 5%",
  } satisfies Setting<number>,
};

export const rolloutAnnotations: readonly string[] = Object.keys(settings).map((name) => `kubun.dev/${name}`);

type SettingName = keyof typeof settings;
type Annotated = { readonly metadata: { readonly annotations?: Readonly<Record<string, string>> } };

/** Returns the value of the annotation `kubun.dev/<name>`. Returns undefined if it is absent or not valid. */
export function rolloutSetting<Name extends SettingName>({ metadata }: Annotated, name: Name) {
  const text = metadata.annotations?.[`kubun.dev/${name}`];
  return (text === undefined ? undefined : settings[name].parse(text)) as ReturnType<(typeof settings)[Name]["parse"]>;
}

/** Returns undefined for a plain Kubernetes rollout. A canary implies automatic rollback. */
export function rolloutGuardOf(deployment: Annotated): RolloutGuard | undefined {
  const canaryPercents = rolloutSetting(deployment, "canary");
  if (canaryPercents === undefined && rolloutSetting(deployment, "auto-rollback") !== true) return undefined;
  return {
    canaryPercents: canaryPercents ?? [],
    observeMs: rolloutSetting(deployment, "observe-for") ?? 60_000,
    errorPercentMax: rolloutSetting(deployment, "max-error-rate") ?? 5,
  };
}

/** Rejects invalid values, because a typo would otherwise silently disable the guard. */
export function validateRolloutAnnotations({ metadata }: KubeObject): FieldError[] {
  return Object.entries(settings).flatMap(([name, { parse, expected }]) => {
    const text = metadata.annotations?.[`kubun.dev/${name}`];
    if (text === undefined || parse(text) !== undefined) return [];
    return [invalidValue(`metadata.annotations[kubun.dev/${name}]`, text, expected)];
  });
}
