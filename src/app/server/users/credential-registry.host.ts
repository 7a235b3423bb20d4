import { CredentialRegistry } from "#cluster/users/index.ts";
import { RevocationList } from "#lib/pki/io.ts";
import { defineHostComponent, type ComponentHealthResult, startedComponent } from "../../components/component.ts";
import { certificates } from "../certificates/certificates.host.ts";
import { store } from "../store/store.ts";

/** Starts before the API server, so that no request is served before the revocations are known. */
export const credentialRegistry = defineHostComponent({
  name: "user-credentials",
  runsIn: "agent",
  needs: { store, certificates },
  async start({ world, paths, store: { storage }, certificates: { pki } }) {
    const registry = new CredentialRegistry({
      world,
      storage,
      pki,
      revocations: new RevocationList(paths.revocations),
    });
    await using stack = new AsyncDisposableStack();
    stack.defer(() => registry.stop());
    await registry.start();
    return startedComponent(registry, stack.move());
  },
  health: ({ failure }): ComponentHealthResult =>
    failure === undefined ? undefined : { code: "UserCredentialsOutdated", detail: failure },
});
