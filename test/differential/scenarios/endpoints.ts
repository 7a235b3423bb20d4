/** Scenarios for Endpoints and EndpointSlices. */
import { pod, service } from "../objects.ts";
import type { Scenario } from "../run.ts";

export const endpointScenarios: Record<string, Scenario> = {
  async "endpoints-lifecycle"(run) {
    await run.create("Service", "w", service({ clusterIP: "None" }));
    await run.create("Service", "near", service({ trafficDistribution: "PreferSameNode" }));
    await run.create("Service", "all", service({ publishNotReadyAddresses: true }));
    await run.create("Pod", "a", pod({ hostname: "a", subdomain: "w" }));
    for (const ready of [false, true]) await run.report(0, { ready });
    await run.deletePod(0);
    await run.reap();
  },

  async "endpoints-missing-named-port"(run) {
    await run.create("Service", "w", service({ clusterIP: "None", ports: [{ port: 80, targetPort: "http" }] }));
    await run.create("Pod", "a", pod({ hostname: "a", subdomain: "w" }));
    await run.start();
  },

  async "endpoints-selector-changed"(run) {
    await run.create("Service", "w", service());
    await run.create("Pod", "a", pod());
    await run.start();
    await run.edit("Service", { selector: { app: "other" } });
    await run.delete("Service", "w");
  },
};
