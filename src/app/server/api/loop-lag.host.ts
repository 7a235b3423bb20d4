/** Measures the lag of the agent's event loop. */
import { EventLoopLag } from "#lib/metrics/index.ts";
import { defineHostComponent, startedComponent } from "../../components/component.ts";

export const loopLag = defineHostComponent({
  name: "event-loop-lag",
  runsIn: "agent",
  start({ world }) {
    const lag = new EventLoopLag(world.clock);
    lag.start();
    return startedComponent(lag, () => lag.stop());
  },
});
