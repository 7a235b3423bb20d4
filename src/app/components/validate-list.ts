/** Validates a component list before any of its components starts. */
import type { Component, ComponentList, Dependency, ComponentScope } from "./component.ts";
import { isHostFunction } from "./on-host.ts";

/** Returns one message per error in the list. `given` are the dependencies that already have a value. */
export function validateComponentList(
  list: ComponentList,
  scope: ComponentScope,
  given: Iterable<Dependency<unknown>>,
): readonly string[] {
  const available = new Set(given);
  const mistakes: string[] = [];
  for (const step of list) {
    const components = [step].flat();
    for (const { name, descriptor } of components) {
      if (descriptor.runsIn !== scope) mistakes.push(`${name} runs in ${descriptor.runsIn}, not in ${scope}`);
      for (const need of Object.values(descriptor.needs ?? {})) {
        if (need.follows !== undefined || isHostFunction(need) || available.has(need)) continue;
        mistakes.push(`${name} needs ${need.name}, which starts later or is not always running`);
      }
    }
    for (const dependency of components.flatMap(stableDependenciesOf)) available.add(dependency);
  }
  return mistakes;
}

/** Returns the dependencies that the component provides with a single, stable value for the lifetime of its list. */
export function stableDependenciesOf(component: Component): readonly Dependency<unknown>[] {
  const { isEnabled, condition, onError, provides } = component.descriptor;
  if (isEnabled !== undefined || condition !== undefined || onError === "restart") return [];
  return provides === undefined ? [component] : [component, provides];
}
