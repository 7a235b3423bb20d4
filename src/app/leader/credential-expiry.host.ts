import { shortCredentialId } from "#api/kubun/index.ts";
import { expiringCredentials } from "#cluster/users/index.ts";
import { defineHostComponent, type ComponentHealthResult, startedComponent } from "../components/component.ts";
import { credentialRegistry } from "../server/users/credential-registry.host.ts";

const namedMax = 5;

/** Runs only on the leader, so that each credential is reported once. */
export const credentialExpiry = defineHostComponent({
  name: "credential-expiry",
  runsIn: "leader",
  needs: { registry: credentialRegistry },
  start: ({ registry }) => startedComponent(registry),
  health(registry): ComponentHealthResult {
    const expiring = expiringCredentials(registry.records, registry.validity()).toSorted(
      (a, b) => a.notAfterMs - b.notAfterMs,
    );
    if (expiring.length === 0) return undefined;
    const named = expiring
      .slice(0, namedMax)
      .map(
        ({ name, id, notAfterMs }) =>
          `${name} (${shortCredentialId(id)}) expires ${new Date(notAfterMs).toISOString()}`,
      );
    const rest = expiring.length > namedMax ? ` and ${expiring.length - namedMax} more` : "";
    return { code: "UserCredentialExpiring", detail: named.join(", ") + rest };
  },
});
