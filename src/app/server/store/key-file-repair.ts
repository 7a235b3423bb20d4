/** Keeps the encryption keys on disk. */
import { errorMessage, repeat } from "#lib/base/index.ts";
import { defineComponent, type ComponentHealthResult, startedComponent } from "../../components/component.ts";
import { encryption } from "./encryption.host.ts";

const keyFileCheckMs = 30_000;

/** Rewrites the key file if it is deleted, because the running server's memory may hold the last copy of the keys. */
export const keyFileRepair = defineComponent({
  name: "encryption-key-file",
  runsIn: "agent",
  needs: { encryption },
  onError: "restart",
  start({ world, paths, encryption }) {
    const last: { problem: ComponentHealthResult } = { problem: undefined };
    const cancel = repeat(world.clock, keyFileCheckMs, () => {
      try {
        if (encryption.repairKeyFile()) world.log.warn("restored the key file", { path: paths.encryptionKeys });
        last.problem = undefined;
      } catch (error) {
        last.problem = {
          code: "DataFilesMissing",
          detail: `failed to restore ${paths.encryptionKeys}: ${errorMessage(error)}`,
        };
      }
    });
    return startedComponent(last, cancel);
  },
  health: ({ problem }) => problem,
});
