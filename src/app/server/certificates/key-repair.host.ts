/** A running server's memory may hold the last copy of its keys, if a file is lost together with its mirror. */
import { repairCaFiles } from "#cluster/certificates/index.ts";
import { errorMessage, repeat } from "#lib/base/index.ts";
import { openPkiDirectory } from "#lib/pki/index.ts";
import { Quarantine } from "#lib/scrub/io.ts";
import { type ComponentHealthResult, defineHostComponent, startedComponent } from "../../components/component.ts";
import { certificates } from "./certificates.host.ts";
import { encryption } from "../store/encryption.host.ts";
import { smallFilePeriodMs } from "../../scrub/scrub.host.ts";

export const keyRepair = defineHostComponent({
  name: "key-repair",
  runsIn: "agent",
  needs: { certificates, encryption },
  onError: "restart",
  start({ world, paths, certificates, encryption }) {
    const repairs = new Quarantine(world, paths.quarantine);
    const last: { problem: ComponentHealthResult } = { problem: undefined };
    const repair = (): void => {
      try {
        repairCaFiles(openPkiDirectory(paths.pki), certificates.pki, repairs);
        if (encryption.repairKeyFile())
          repairs.report({ path: paths.encryptionKeys, damage: "keys were missing", source: "memory" });
        last.problem = undefined;
      } catch (error) {
        last.problem = { code: "DataFilesMissing", detail: `failed to save the keys: ${errorMessage(error)}` };
      }
    };

    const stack = new AsyncDisposableStack();
    stack.defer(repair);
    stack.defer(repeat(world.clock, smallFilePeriodMs, repair));
    return startedComponent(last, stack);
  },
  health: ({ problem }) => problem,
});
