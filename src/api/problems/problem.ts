/** The `Problem` type, and the context and helpers available to rules. */
import { type Diagnosis, shellQuoteIfNeeded } from "#lib/base/index.ts";
import type { Event } from "../types/core.v1.ts";
import type { ObjectMeta } from "../types/meta.v1.ts";
import type { Severity } from "./definition.ts";
import type { LocalNodeState } from "./state.ts";

export interface Problem<Code extends string = string> extends Diagnosis<Code> {
  /** Unique within a list, and stable for as long as the problem lasts. */
  readonly id: string;
  readonly severity: Severity;
  /** The affected object. For a pod problem, this is the pod's workload, such as its Deployment. */
  readonly object: ProblemObject;
  /** Start time (RFC 3339). Absent if no object records it. */
  readonly since?: string | undefined;
  readonly parameters: Readonly<Record<string, string | number>>;
  /** The node whose failure would explain the problem. Defaults to `object` if that is a Node. */
  readonly node?: string | undefined;
  /** The number of affected pods and the first few names. The pods are in the namespace of `object`. */
  readonly pods?: { readonly count: number; readonly names: readonly string[] };
  /** The suggested next command. */
  readonly command?: string;
  /** Present if the problem leaves a service without a ready pod. */
  readonly effect?: ProblemEffect | undefined;
}

/** What a problem means for an application. `describeEffect` turns it into a sentence. */
export interface ProblemEffect {
  /** Begins with `NAMESPACE/`, unless the namespace is `default` or has the application's name. */
  readonly application: string;
  readonly state: "down" | "partlyDown";
  /** The service that has no ready pod. Absent if the application has no other. */
  readonly service?: string | undefined;
  readonly isDatabase?: boolean | undefined;
  /** The failed node that holds the service. */
  readonly node?:
    | { readonly name: string; readonly state: "unreachable" | "shutDown" | "notReady"; readonly since: string }
    | undefined;
}

export interface ProblemObject {
  readonly kind: string;
  readonly name: string;
  readonly namespace?: string;
}

export interface ProblemReport<Code extends string = string> extends Omit<
  Problem<Code>,
  "id" | "parameters" | "severity"
> {
  /** Overrides the severity in the definition. */
  readonly severity?: Severity | undefined;
  readonly parameters?: Problem["parameters"];
  /** Distinguishes problems that have the same object and code. */
  readonly part?: string | undefined;
}

export type ProblemRule<State, Code extends string> = (
  state: State & LocalNodeState,
  context: RuleContext,
) => Iterable<ProblemReport<Code>>;

export interface RuleContext {
  readonly nowMs: number;
  /** Returns whether the namespace was listed, in which case an absent object really is missing. */
  hasNamespace(namespace: string): boolean;
  /** Returns the time elapsed since a timestamp, or 0 if it is absent. */
  ageMs(time: string | undefined): number;
  /** Returns true if a state that began at `time` has lasted too long to be an ordinary delay. */
  isOverdue(time: string | undefined): boolean;
  /** Returns the newest Warning Event for an object that has one of these reasons. */
  warningOf(metadata: ObjectMeta, reasons: readonly string[]): Event | undefined;
  /** Returns all Warning Events for an object, newest first. */
  warningsOf(metadata: ObjectMeta): readonly Event[];
}

/** Sorts critical problems first. */
export const bySeverity = (a: Problem, b: Problem): number =>
  Number(b.severity === "critical") - Number(a.severity === "critical");

/** Returns whose share of a bounded list a problem uses. Tenants can also cause problems of some cluster-scoped kinds. */
export const problemOwnerOf = ({ kind, namespace }: ProblemObject): string => namespace ?? kind;

export function problemObjectOf(kind: string, { name = "", namespace }: ObjectMeta): ProblemObject {
  return { kind, name, ...(namespace ? { namespace } : {}) };
}

/** Returns the command `agent WORDS`, with `-n` for the object's namespace if needed. */
export function agentCommandFor({ namespace }: ProblemObject, words: string): string {
  return `agent ${words}${namespace && namespace !== "default" ? ` -n ${namespace}` : ""}`;
}

/**
 * Returns the `object` and `command` fields for a problem that `agent describe` explains further. Pass `group` for
 * kubun's own kinds, because a CRD may define a kind with the same name.
 */
export function withDescribeCommand(
  kind: string,
  metadata: ObjectMeta,
  group?: string,
): Pick<ProblemReport, "object" | "command"> {
  const object = problemObjectOf(kind, metadata);
  const type = group === undefined ? kind : `${kind}.${group}`;
  return {
    object,
    command: agentCommandFor(object, `describe ${shellQuoteIfNeeded(`${type.toLowerCase()}/${object.name}`)}`),
  };
}

export const eventLastSeen = (event: Event): string | undefined =>
  event.series?.lastObservedTime ?? event.lastTimestamp ?? event.eventTime ?? event.metadata.creationTimestamp;

export const namespacedUidOf = ({ namespace, uid }: ObjectMeta): string => `${namespace}/${uid}`;

/**
 * Returns the identity of an Event's involved object. It uses the Event's own namespace, because users can put any UID
 * in an Event.
 */
export const involvedObjectIdOf = ({ metadata, involvedObject }: Event): string =>
  namespacedUidOf({ namespace: metadata.namespace, uid: involvedObject?.uid });
