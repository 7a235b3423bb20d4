/** Replaces components in the simulation and in tests. A stand-in keeps the original's name and list position. */
import { type Component, type ComponentDescriptor, type Environment, finished, type Started } from "./component.ts";

type Descriptor = Component["descriptor"];

export type StandIn = readonly [original: Component, replacement: Pick<Descriptor, "start" | "needs">];

/** The value that `start` returns only needs the members that other running components use. */
export const standIn = <Value, Needs>(
  original: Component<Value>,
  start: (context: Environment & Needs) => Started<Partial<Value> | undefined> | Promise<Started<undefined>>,
  needs?: ComponentDescriptor<Needs, Value>["needs"],
): StandIn => [original, { start, needs } as StandIn[1]];

/** Builds a runner's `descriptorOf` option. A host component without a stand-in starts nothing and has no value. */
export function withStandIns(standIns: readonly StandIn[]): (component: Component) => Descriptor {
  const replacements = new Map(standIns);
  return (component) => {
    const replacement = replacements.get(component) ?? (component.isOnHost && { start: () => finished });
    if (replacement === undefined) return component.descriptor;
    const { name, runsIn, onError } = component.descriptor;
    return { name, runsIn, onError, ...replacement };
  };
}
