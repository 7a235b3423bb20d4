/** Replaces components in the simulation and in tests. A stand-in keeps the original's name and list position. */
import {
  type Component,
  type ComponentDescriptor,
  type ComponentEnvironment,
  completedOneShot,
  type StartedComponent,
} from "./component.ts";

type Descriptor = Component["descriptor"];

export type ComponentStub = readonly [original: Component, replacement: Pick<Descriptor, "start" | "needs">];

/** The value that `start` returns only needs the members that other running components use. */
export const stubComponent = <Value, Needs>(
  original: Component<Value>,
  start: (
    context: ComponentEnvironment & Needs,
  ) => StartedComponent<Partial<Value> | undefined> | Promise<StartedComponent<undefined>>,
  needs?: ComponentDescriptor<Needs, Value>["needs"],
): ComponentStub => [original, { start, needs } as ComponentStub[1]];

/** Builds a runner's `descriptorOf` option. A host component without a stand-in starts nothing and has no value. */
export function withComponentStubs(standIns: readonly ComponentStub[]): (component: Component) => Descriptor {
  const replacements = new Map(standIns);
  return (component) => {
    const replacement = replacements.get(component) ?? (component.isOnHost && { start: () => completedOneShot });
    if (replacement === undefined) return component.descriptor;
    const { name, runsIn, onError } = component.descriptor;
    return { name, runsIn, onError, ...replacement };
  };
}
