/** What a feature needs to define a component. `component.ts` explains the model. */
export {
  defineComponent,
  defineHostComponent,
  defineComponentSlot,
  type ComponentEnvironment,
  type ComponentHealthResult,
  type StartedComponent,
  startedComponent,
  startedWithCleanup,
  whileRunning,
} from "./component.ts";
export { ComponentRunner } from "./runner.ts";
