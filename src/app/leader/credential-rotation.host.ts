/** Advances the phases of `agent rotate-credentials`. */
import { advanceCredentialRotation, findCredentialProblems } from "#cluster/credential-rotation/index.ts";
import { errorMessage, repeat } from "#lib/base/index.ts";
import { defineHostComponent, startedComponent } from "../components/component.ts";
import { apiServer } from "../server/api/api-server.ts";
import { systemAdminUser } from "../server/api/identities.ts";
import { store } from "../server/store/store.ts";
import { leaderKey } from "./term.ts";

const phaseCheckMs = 5_000;

export const rotationPhases = defineHostComponent({
  name: "credentials",
  runsIn: "leader",
  needs: { store, apiServer, leaderKey },
  onError: "restart",
  start({ world, store: { storage }, apiServer, leaderKey }) {
    const client = apiServer.clientFor({ user: systemAdminUser, userAgent: "agent", leaderKey });
    let failure: string | undefined;
    const cancel = repeat(world.clock, phaseCheckMs, async () => {
      failure = await advanceCredentialRotation({ world, storage, leaderKey, client }).then(
        () => undefined,
        errorMessage,
      );
    });
    return startedComponent(() => findCredentialProblems(storage, failure), cancel);
  },
  health: (problems) => problems(),
});
