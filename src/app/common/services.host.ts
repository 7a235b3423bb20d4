/** Runs the subprocess for the Service proxy and DNS. Its components are listed in `subprocesses/services/index.ts`. */
import { defineHostComponent } from "../components/component.ts";
import { hasServicesSubprocess } from "../config/features.ts";
import { nodeAccess } from "./node.ts";
import { startSubprocess, subprocesses, subprocessHealth } from "./subprocesses.host.ts";

export const servicesProcess = defineHostComponent({
  name: "services",
  runsIn: "agent",
  isEnabled: hasServicesSubprocess,
  needs: { subprocesses, access: nodeAccess },
  onError: "restart",
  start({ print, subprocesses, access }, lifecycle) {
    const subprocess = subprocesses.open("services");
    for (const source of ["kube-proxy", "kube-dns"] as const) {
      subprocesses.metricsSources.set(source, () => subprocess.call("readMetrics", source));
    }
    return startSubprocess(subprocess, lifecycle, async () => {
      const { proxy, dns } = access.credentials;
      await subprocess.call("start", { proxy, dns });
      for (const line of await subprocess.call("lines")) print(...line);
    });
  },
  health: subprocessHealth,
});
