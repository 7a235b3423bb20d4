/** Runs this server's part of `agent rotate-credentials`. See src/cluster/credential-rotation. */
import { FailureTracker } from "#api/problems/index.ts";
import { rotateServerCredentials, readReplacementKeys } from "#cluster/credential-rotation/index.ts";
import { type Cancel, repeat } from "#lib/base/index.ts";
import { openPkiDirectory } from "#lib/pki/index.ts";
import { createKubeletCredentialRenewer } from "../../common/kubelet.host.ts";
import { subprocesses } from "../../common/subprocesses.host.ts";
import { defineHostComponent, startedComponent } from "../../components/component.ts";
import { apiServer } from "../api/api-server.ts";
import { store } from "../store/store.ts";

const periodMs = 2_000;

/**
 * Must be listed before the API listeners, so that a restart does not lift the quarantine. Call `refresh` on its value
 * when the records of a rotation may have changed.
 */
export const credentialRotation = defineHostComponent({
  name: "credential-rotation",
  runsIn: "agent",
  needs: { store, apiServer, subprocesses },
  async start({ world: { clock, log }, config, paths, store: { storage }, apiServer: { quarantine }, subprocesses }) {
    const server = {
      log,
      storage,
      nodeName: config.nodeName,
      directory: openPkiDirectory(paths.pki),
      kubelet: createKubeletCredentialRenewer(config, subprocesses),
      tokenUsers: () => quarantine.tokenUsers(),
    };
    const failure = new FailureTracker(clock, "follow the credential rotation");
    let isRequested = false;
    let stopPolling: Cancel | undefined;
    const poll = async (): Promise<void> => {
      isRequested = false;
      try {
        if ((await failure.track(rotateServerCredentials(server))) === "busy" || isRequested) return;
        stopPolling?.();
        stopPolling = undefined;
      } catch (error) {
        log.warn("failed to follow the credential rotation, will retry", { error });
      }
    };
    const refresh = async (): Promise<void> => {
      quarantine.set(await readReplacementKeys(storage));
      isRequested = true;
      stopPolling ??= repeat(clock, periodMs, poll);
    };
    await refresh();
    return startedComponent({ refresh, failure }, () => stopPolling?.());
  },
  health: ({ failure }) => failure.problem,
});
