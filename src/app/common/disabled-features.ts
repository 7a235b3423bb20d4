/** Prints the features that `--disable` turned off. */
import { defineComponent, completedOneShot } from "../components/component.ts";
import { nodeIdentity } from "./node.ts";

export const disabledFeatures = defineComponent({
  name: "disabled-features",
  runsIn: "agent",
  isEnabled: ({ isApiOnly }) => !isApiOnly,
  needs: { identity: nodeIdentity },
  start({ config, print, identity }) {
    for (const feature of config.disabled) {
      // A worker's API port forwards raw TLS, so it cannot filter out requests for web pages.
      const isForwarded = feature === "web" && identity.cluster.role === "worker";
      print(feature, isForwarded ? "still forwarded; disable it on the servers" : "disabled");
    }
    return completedOneShot;
  },
});
