/** Reads Pod Security levels from namespace labels, and checks pods against a level. Pure. */
import { invalidValue, type FieldError } from "#api/index.ts";
import { podSecurityChecks, type PodSecuritySubject } from "./checks.ts";

export type PodSecurityLevel = "privileged" | "baseline" | "restricted";
export type PodSecurityMode = "enforce" | "audit" | "warn";

export interface LevelVersion {
  readonly level: PodSecurityLevel;
  /** `latest` or `v1.<minor>`. Selects the checks from that Kubernetes version. */
  readonly version: string;
}

export const podSecurityLevels: readonly string[] = ["privileged", "baseline", "restricted"];
export const versionPattern = /^(latest|v1\.(0|[1-9]\d*))$/;
const prefix = "pod-security.kubernetes.io/";
const privileged: LevelVersion = { level: "privileged", version: "latest" };

export interface NamespacePolicy {
  readonly modes: Readonly<Record<PodSecurityMode, LevelVersion>>;
  readonly errors: readonly FieldError[];
}

export type PodSecurityModes = NamespacePolicy["modes"];

export const privilegedModes: PodSecurityModes = { enforce: privileged, audit: privileged, warn: privileged };

/**
 * `defaults` apply to namespaces without labels. An invalid label means `restricted` for `enforce`, and `privileged`
 * for the other modes.
 */
export function podSecurityPolicyOf(
  labels: Readonly<Record<string, string>> = {},
  defaults: PodSecurityModes = privilegedModes,
): NamespacePolicy {
  const errors: FieldError[] = [];
  const read = (mode: PodSecurityMode): LevelVersion => {
    const key = prefix + mode;
    const level = labels[key];
    const version = labels[`${key}-version`] ?? defaults[mode].version;
    const isKnown = level === undefined || podSecurityLevels.includes(level);
    if (!isKnown) errors.push(invalidValue(pathOf(key), level, `must be one of ${podSecurityLevels.join(", ")}`));
    const isVersion = versionPattern.test(version);
    if (!isVersion) errors.push(invalidValue(pathOf(`${key}-version`), version, 'must be "latest" or "v1.x"'));
    if (level === undefined && isVersion) return { ...defaults[mode], version };
    if (isKnown && isVersion) return { level: level as PodSecurityLevel, version };
    return mode === "enforce" ? { level: "restricted", version: "latest" } : privileged;
  };
  const modes = { enforce: read("enforce"), audit: read("audit"), warn: read("warn") };
  // Only pods are rejected, so without this warning, a Deployment would fail silently.
  if (
    labels[`${prefix}warn`] === undefined &&
    podSecurityLevels.indexOf(labels[`${prefix}enforce`] ?? "") > podSecurityLevels.indexOf(modes.warn.level)
  ) {
    const { version } = labels[`${prefix}warn-version`] === undefined ? modes.enforce : modes.warn;
    modes.warn = { level: modes.enforce.level, version };
  }
  return { modes, errors };
}

const pathOf = (label: string): string => `metadata.labels[${label}]`;

/** Returns all violations, `reason (detail), …`, or undefined when there are none. */
export function podSecurityViolations(pod: PodSecuritySubject, { level, version }: LevelVersion): string | undefined {
  if (level === "privileged") return undefined;
  const minor = version === "latest" ? Infinity : Number(version.slice("v1.".length));
  const subject = { ...pod, minor };
  const applied = podSecurityChecks.filter(
    (check) => (level === "restricted" || check.level === "baseline") && (check.since ?? 0) <= minor,
  );
  const overridden = new Set(applied.map(({ overrides }) => overrides));
  const texts = applied.flatMap((check) => {
    if (overridden.has(check.id)) return [];
    const found = check.find(subject);
    return found ? [`${found.reason} (${found.detail})`] : [];
  });
  return texts.length === 0 ? undefined : texts.join(", ");
}

export const formatLevelVersion = ({ level, version }: LevelVersion): string => JSON.stringify(`${level}:${version}`);

/**
 * Any version change counts as stricter, because either an older or a newer version of the standards can forbid more.
 */
export function isStricter(next: LevelVersion, old: LevelVersion): boolean {
  if (next.level !== "privileged" && next.version !== old.version) return true;
  return podSecurityLevels.indexOf(next.level) > podSecurityLevels.indexOf(old.level);
}
