/**
 * Backup hooks: commands that run in a pod before and after its volumes are captured. They use Velero's annotations.
 */
import { keyOf } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { type Clock, errorMessage, parseDuration, raceTimeout } from "#lib/base/index.ts";
import { findRunningContainer, readText, type RuntimePod } from "#node/kubelet/public.ts";
import type { Runtime } from "#node/runtime/index.ts";

export interface BackupHook {
  readonly pod: Pod;
  readonly phase: "pre" | "post";
  /** Empty for the first container. */
  readonly container: string;
  readonly command: readonly string[];
  readonly timeoutMs: number;
  readonly mayFail: boolean;
}

const timeoutMsDefault = 30_000;
const timeoutMsMax = 60 * 60_000;
const outputBytesMax = 400;

/** Returns undefined if the pod has no hook for this phase. Throws if an annotation is invalid. Pure. */
export function backupHookOf(pod: Pod, phase: BackupHook["phase"]): BackupHook | undefined {
  const { annotations = {} } = pod.metadata;
  const prefixes = [`${phase}.hook.backup.velero.io`, ...(phase === "pre" ? ["hook.backup.velero.io"] : [])];
  const prefix = prefixes.find((each) => annotations[`${each}/command`]);
  if (prefix === undefined) return undefined;
  const invalid = (name: string, expected: string) =>
    new Error(`the annotation ${prefix}/${name} of the pod ${keyOf(pod)} must be ${expected}`);
  const command = commandOf(annotations[`${prefix}/command`]!);
  if (command === undefined)
    throw invalid("command", 'a single executable, or a JSON array such as ["sh", "-c", "sync"]');
  const timeout = annotations[`${prefix}/timeout`];
  const timeoutMs = timeout === undefined ? timeoutMsDefault : (parseDuration(timeout) ?? 0);
  if (timeoutMs <= 0 || timeoutMs > timeoutMsMax) throw invalid("timeout", "a duration of at most 1h, such as 5m");
  const onError = annotations[`${prefix}/on-error`] ?? "Fail";
  if (onError !== "Fail" && onError !== "Continue") throw invalid("on-error", "Fail or Continue");
  const container = annotations[`${prefix}/container`] ?? "";
  return { pod, phase, container, command, timeoutMs, mayFail: onError === "Continue" };
}

function commandOf(text: string): readonly string[] | undefined {
  if (!text.startsWith("[")) return [text];
  try {
    const args = JSON.parse(text) as unknown[];
    return args.length > 0 && args.every((word) => typeof word === "string") ? args : undefined;
  } catch {
    return undefined;
  }
}

export interface HookDependencies {
  readonly clock: Clock;
  readonly runtime: Pick<Runtime, "exec">;
  readonly runtimePod: (podUid: string) => Promise<RuntimePod>;
}

/** Returns the error message if the hook fails. `budgetMs` is what remains of the namespace's hook budget. */
export async function runBackupHook(
  dependencies: HookDependencies,
  hook: BackupHook,
  budgetMs: number,
): Promise<string | undefined> {
  const limitMs = Math.min(hook.timeoutMs, budgetMs);
  const late =
    limitMs < hook.timeoutMs
      ? "its namespace has used up the time for hooks, which an administrator sets with --hook-budget"
      : `timed out after ${limitMs / 1000} s`;
  using end = new DisposableStack();
  const failure =
    limitMs <= 0
      ? late
      : await raceTimeout(dependencies.clock, limitMs, {
          result: execute(dependencies, hook, end).catch(errorMessage),
          late,
        });
  return failure && `the ${hook.phase} hook of the pod ${keyOf(hook.pod)} failed: ${failure}`;
}

/** Disposing `end` terminates the command. */
async function execute(
  { runtime, runtimePod }: HookDependencies,
  hook: BackupHook,
  end: DisposableStack,
): Promise<string | undefined> {
  const { pod, container, command } = hook;
  const { containerId } = findRunningContainer(pod, (await runtimePod(pod.metadata.uid)).containers, container);
  const session = await runtime.exec(containerId, { command, tty: false, stdin: false });
  if (end.disposed) {
    session.close();
    return undefined;
  }
  end.defer(() => session.close());
  const [exitCode, complaint] = await Promise.all([
    session.exited,
    readText(session.stderr, outputBytesMax),
    readText(session.stdout, 0),
  ]);
  return exitCode === 0 ? undefined : `exit code ${exitCode}${complaint ? `: ${complaint.trim()}` : ""}`;
}
