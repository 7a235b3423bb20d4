/**
 * Decides which differences between Docker Compose and kubun are intended. The list is the section "Differences from
 * Docker" of the reference. This file only says how to recognize the entries that a generated sequence can show.
 */
import { readFileSync } from "node:fs";
import type { ComposeTestStep } from "./steps.ts";
import type { ObservedProjectState } from "./subject.ts";

export interface ComposeComparison {
  readonly step: ComposeTestStep;
  readonly hasSucceeded: boolean;
  readonly docker: ObservedProjectState;
  readonly kubun: ObservedProjectState;
  /** The observations after the previous step. */
  readonly before: Pick<ComposeComparison, "docker" | "kubun">;
}

export interface ComposeDifference {
  readonly service: string;
  readonly item: string;
  readonly docker: string | undefined;
  readonly kubun: string | undefined;
  /** The entry of the list that explains the difference, if any. */
  readonly entry: string | undefined;
}

type Recognizer = (difference: Omit<ComposeDifference, "entry">, comparison: ComposeComparison) => boolean;

/** Keyed by the bold beginning of the entry. */
export const knownDifferenceMatchers: Readonly<Record<string, Recognizer>> = {
  "A stopped service has no container.": ({ item, kubun }) => item === "exit code" && kubun === "null",

  "A small read-only file is copied.": ({ service, item, kubun }, { step, hasSucceeded, before, ...now }) => {
    const old = before.kubun[`${service} configuration`];
    const isEdited = old !== now.kubun[`${service} configuration`];
    if (item === "is new") return kubun === "true" && isEdited;
    if (["/tmp", "events", "order"].includes(item)) return service === "web" && isEdited && verbOf(step) === "up";
    return item === "configuration" && kubun === old && !(hasSucceeded && readsFilesOf(step, service));
  },

  "A reboot changes nothing about which services run.": ({ service, item }, { step, before, docker, kubun }) => {
    const differs = (name: string) =>
      isRunning(kubun, name) === isRunning(before.kubun, name) && isRunning(docker, name) !== isRunning(kubun, name);
    return step.type === "reboot" && (differs(service) || differs(item.replace("answer of ", "")));
  },
};

/** After these steps, the two sides would be in states that cannot be compared, so the steps are skipped. */
export const incomparableSteps: Readonly<
  Record<string, (step: ComposeTestStep, observed: ObservedProjectState) => boolean>
> = {
  "`start` fails for a named service that has no container": (step, observed) =>
    step.type === "command" &&
    step.words[0] === "start" &&
    ["web", "db", "migrate", "cache", ...step.words.slice(1)].some((name) => observed[`${name} state`] === undefined),
};

export const isRunning = (observation: ObservedProjectState, service: string): boolean =>
  observation[`${service} state`]?.startsWith("running") ?? false;

const verbOf = (step: ComposeTestStep): string => (step.type === "command" ? step.words[0]! : step.type);

function readsFilesOf(step: ComposeTestStep, service: string): boolean {
  if (step.type !== "command" || step.words.includes("--no-recreate")) return false;
  const [verb, ...rest] = step.words;
  const named = rest.filter((word) => /^[a-z]/.test(word));
  return (verb === "up" || verb === "restart") && (named.length === 0 || named.includes(service));
}

export function composeDifferencesOf(comparison: ComposeComparison): readonly ComposeDifference[] {
  const docker = comparable(comparison.docker, comparison.before.docker);
  const kubun = comparable(comparison.kubun, comparison.before.kubun);
  // Docker Compose restarts services in no particular order, unless they depend on each other with `restart: true`.
  const isDefined = (key: string): boolean => key !== "web order" || verbOf(comparison.step) !== "restart";
  return Object.keys({ ...docker, ...kubun })
    .filter((key) => isDefined(key) && docker[key] !== kubun[key])
    .map((key) => {
      const [service = "", ...words] = key.split(" ");
      const difference = { service, item: words.join(" "), docker: docker[key], kubun: kubun[key] };
      return {
        ...difference,
        entry: Object.keys(knownDifferenceMatchers).find((title) =>
          knownDifferenceMatchers[title]!(difference, comparison),
        ),
      };
    });
}

/** Instance IDs are random, so only whether they changed can be compared. */
function comparable(now: ObservedProjectState, before: ObservedProjectState): ObservedProjectState {
  const entries = Object.entries(now).map(([key, value]) =>
    key.endsWith(" instance") ? [key.replace("instance", "is new"), String(value !== before[key])] : [key, value],
  );
  return Object.fromEntries(entries) as ObservedProjectState;
}

/** Returns the bold beginnings of the entries in the reference. */
export function documentedDifferences(): readonly string[] {
  const page = readFileSync("docs/reference/compose.md", "utf8");
  const section = page.split(/^## /m).find((each) => each.startsWith("Differences from Docker")) ?? "";
  return Array.from(section.matchAll(/^- \*\*(.*?)\*\*/gms), ([, title = ""]) => title.replace(/\s+/g, " "));
}
