/** Controller, scheduler and store metrics. Every server exposes them, even when it is not the leader. */
import { QueueMetrics, RequestMetrics } from "#api/client/index.ts";
import { SchedulerMetrics } from "#control/scheduler/index.ts";
import { subprocesses } from "../../common/subprocesses.host.ts";
import { defineComponent, startedComponent } from "../../components/component.ts";
import { processMetrics } from "../../subprocesses/process-metrics.host.ts";
import { store } from "../store/store.ts";
import { storeMetrics } from "./metrics.host.ts";

export const componentMetrics = defineComponent({
  name: "component-metrics",
  runsIn: "agent",
  needs: { subprocesses, store },
  start({ world, config, subprocesses, store }) {
    const controllers = { queues: new QueueMetrics(), requests: new RequestMetrics(world.clock) };
    const scheduler = { attempts: new SchedulerMetrics(), requests: new RequestMetrics(world.clock) };
    const ofControllers = () => controllers.queues.format() + controllers.requests.format();
    const ofStore = () => storeMetrics(store, config);
    subprocesses.metricsSources
      .set("kube-controller-manager", () => ofControllers() + processMetrics())
      .set("kube-scheduler", () => scheduler.attempts.format() + scheduler.requests.format() + processMetrics())
      .set("etcd", async () => (await ofStore()) + processMetrics());
    /** Also served by the API server, so that they can be scraped without extra ports. */
    const format = async () => ofControllers() + scheduler.attempts.format() + (await ofStore());
    return startedComponent({ controllers, scheduler, format });
  },
});
