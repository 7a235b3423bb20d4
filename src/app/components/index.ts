/** What a feature needs to define a component. `component.ts` explains the model. */
export {
  defineComponent,
  defineHostComponent,
  defineSlot,
  type Environment,
  type Health,
  type Started,
  started,
  stoppedBy,
  whileRunning,
} from "./component.ts";
export { ComponentRunner } from "./runner.ts";
