/** `agent wait`: waits until a condition holds, a field has a value, or an object exists or is gone. */
import { isReason, type JsonPath, type KubeObject } from "#api/index.ts";
import { parseDuration } from "../../arguments/duration.ts";
import { parseFieldPath, stringifyFieldValue } from "../../arguments/field-path.ts";
import { manifestFlags } from "../../arguments/manifests.ts";
import { selectObjects, type SelectedObject, pluralObjectName, singularObjectName } from "../../arguments/targets.ts";
import { watchObjectState, withOptionalTimeout } from "../../connection/follow.ts";
import { openSession, type Session } from "../../connection/session.ts";
import { tryEach, TimeoutError, UnsupportedError, UsageError } from "../../errors.ts";
import { defineCommand, type OptionsOf } from "../../program/syntax.ts";
import type { Io } from "../../terminal/io.ts";
import { withProgress } from "../../terminal/progress.ts";

const syntax = defineCommand("wait [resource...]", "wait until a condition holds")
  .repeatable("--for <goal>", "condition=NAME[=VALUE], delete, create, or jsonpath={.PATH}=VALUE; repeatable")
  .with(manifestFlags)
  .option("--timeout <duration>", "how long to wait; a negative value means one week (default: 30s)")
  .option("-l, --selector <selector>", "select objects by label")
  .option("--field-selector <selector>", "select objects by field")
  .option("--all", "select all objects of the kind in the namespace")
  .option("-A, --all-namespaces", "in all namespaces, with --all or a selector")
  .kubectlConnected()
  .examples(
    "agent wait pod/web-1 --for condition=Ready",
    "agent wait pods -l app=web --for delete --timeout 1m",
    "agent wait pod/job --for jsonpath={.status.phase}=Succeeded",
  );

type Options = OptionsOf<typeof syntax, "selector" | "fieldSelector" | "all" | "allNamespaces">;

export const waitCommand = syntax.runs("non-destructive", wait);

export type WaitForCondition =
  | { readonly type: "create" }
  | { readonly type: "delete" }
  | { readonly type: "condition"; readonly condition: string; readonly value: string }
  | { readonly type: "field"; readonly path: JsonPath; readonly value?: string };

const defaultTimeout = "30s";
/** A negative timeout means a week, as it does in kubectl. */
const weekMs = 7 * 24 * 3_600_000;

async function wait(io: Io, words: readonly string[], options: Options): Promise<void> {
  if (options.for.length === 0) {
    throw new UsageError(
      "add what to wait for: --for=condition=Ready, --for=delete or --for=jsonpath={.status.phase}=Running",
    );
  }
  // The object must exist before any other goal can be checked.
  const goals = options.for
    .map(parseWaitCondition)
    .toSorted((a, b) => Number(b.type === "create") - Number(a.type === "create"));
  const timeoutMs = parseDuration(options.timeout ?? defaultTimeout);
  const session = await openSession(io, options);
  const objects = await selectObjects(io, session, words, options);
  if (objects.length === 0) {
    if (goals[0]?.type === "create") throw new UnsupportedError("--for=create needs the name of an object");
    if (goals.every(({ type }) => type === "delete")) return;
    throw new UsageError("no matching resources found; check the namespace and the selector");
  }
  const signal = withOptionalTimeout(io.signal, timeoutMs < 0 ? weekMs : timeoutMs);
  await withProgress(io, `waiting for ${options.for.join(", ")}`, async ({ out }) => {
    // All waits run at once, but their results are printed in order.
    const waits = objects.map(async (object) => {
      for (const goal of goals) await waitFor(session, object, goal, signal);
      return singularObjectName(object);
    });
    void Promise.allSettled(waits);
    await tryEach(waits, async (met) => out(`${await met} condition met\n`));
  });
}

/** Parses `condition=Ready`, `condition=Ready=false`, `delete`, `create` or `jsonpath={.status.phase}=Running`. */
export function parseWaitCondition(text: string): WaitForCondition {
  const lower = text.toLowerCase();
  if (lower === "delete" || lower === "create") return { type: lower };
  const [, kind = "", rest = ""] = /^(condition|jsonpath)=(.+)$/s.exec(text) ?? [];
  if (kind === "condition") {
    const [condition = "", value = "true"] = rest.split("=");
    return { type: "condition", condition, value };
  }
  if (kind === "jsonpath") {
    // The `==` of a filter does not start the value.
    const [, path = "", value] = /^('?\{.*\}'?|(?:==|[^=])+)(?:=(.*))?$/s.exec(rest) ?? [];
    return {
      type: "field",
      path: parseFieldPath(unquote(path)),
      ...(value !== undefined && { value: unquote(value) }),
    };
  }
  throw new UsageError(
    `--for takes condition=NAME, delete, create or jsonpath={.path}=VALUE, not ${JSON.stringify(text)}`,
  );
}

const unquote = (text: string): string => text.replace(/^(['"])(.*)\1$/s, "$2");

export function isWaitConditionMet(goal: WaitForCondition, object: KubeObject | undefined): boolean {
  if (goal.type === "delete") return object === undefined;
  if (object === undefined) return false;
  switch (goal.type) {
    case "create":
      return true;
    case "condition":
      return hasCondition(object, goal.condition, goal.value);
    case "field": {
      const [found, ...others] = goal.path(object);
      if (others.length > 0) throw new UsageError("the JSONPath expression matches more than one value");
      return (
        found !== undefined && (goal.value === undefined || stringifyFieldValue(found).trim() === goal.value.trim())
      );
    }
  }
}

interface StatusLike {
  readonly conditions?: readonly {
    readonly type: string;
    readonly status: string;
    readonly observedGeneration?: number;
  }[];
  readonly observedGeneration?: number;
}

/** A condition from an older generation does not count. Its own `observedGeneration` overrides the status's. */
function hasCondition(object: KubeObject, type: string, value: string): boolean {
  const { status = {} } = object as KubeObject & { status?: StatusLike };
  const found = status.conditions?.find((each) => each.type.toLowerCase() === type.toLowerCase());
  const observedGeneration = found?.observedGeneration ?? status.observedGeneration ?? Infinity;
  if (observedGeneration < (object.metadata.generation ?? 0)) return false;
  return found?.status.toLowerCase() === value.toLowerCase();
}

async function waitFor(
  session: Session,
  object: SelectedObject,
  goal: WaitForCondition,
  signal: AbortSignal,
): Promise<void> {
  const { resource, name } = object;
  const uid = await uidOf(session, object, goal);
  for await (const state of watchObjectState(session, resource, name, signal)) {
    const replaced = goal.type === "delete" && state !== undefined && state.metadata.uid !== uid;
    if (isWaitConditionMet(goal, replaced ? undefined : state)) return;
    if (state === undefined && goal.type !== "create") throw new UsageError(`${pluralObjectName(object)} was deleted`);
  }
  throw new TimeoutError(pluralObjectName(object));
}

/** Throws NotFound if the object does not exist, unless the goal allows it. */
async function uidOf(
  session: Session,
  { resource, name }: SelectedObject,
  goal: WaitForCondition,
): Promise<string | undefined> {
  if (goal.type === "create") return undefined;
  try {
    return (await session.client.get(resource, name)).metadata.uid;
  } catch (error) {
    if (goal.type === "delete" && isReason(error, "NotFound")) return undefined;
    throw error;
  }
}
