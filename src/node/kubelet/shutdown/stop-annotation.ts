/** A container carries the instructions for stopping it, so that it can stop gracefully without a kubelet or an API. */
import * as v from "valibot";
import type { Container, Pod } from "#api/types/core.v1.ts";
import { type Infer, tryDecodeJson } from "#lib/base/schema/index.ts";
import type { ContainerStatus } from "#node/runtime/index.ts";
import { findContainer, graceSecondsOf } from "../pod/pod-spec.ts";

const annotation = "kubun.dev/stop-options";

const stopInstructionsSchema = v.object({
  graceSeconds: v.number(),
  isSidecar: v.optional(v.boolean()),
  /** HTTP hooks are left out, because only the kubelet can check that their target is allowed. */
  preStop: v.optional(
    v.object({
      exec: v.optional(v.object({ command: v.array(v.string()) })),
      sleep: v.optional(v.object({ seconds: v.number() })),
    }),
  ),
});
type StopInstructions = Infer<typeof stopInstructionsSchema>;

export function stopAnnotationOf(pod: Pod, { name, lifecycle }: Container): Readonly<Record<string, string>> {
  const { exec, sleep } = lifecycle?.preStop ?? {};
  const instructions = {
    graceSeconds: graceSecondsOf(pod),
    isSidecar: findContainer(pod, name)?.role === "sidecar" || undefined,
    preStop: exec ? { exec } : sleep && { sleep: { seconds: Number(sleep.seconds) } },
  };
  return { [annotation]: JSON.stringify(instructions) };
}

/** A container that an older kubelet has started gets the default grace period of pods. */
export const stopInstructionsOf = ({ annotations }: ContainerStatus): StopInstructions =>
  tryDecodeJson(stopInstructionsSchema, annotations[annotation] ?? "") ?? { graceSeconds: 30 };
