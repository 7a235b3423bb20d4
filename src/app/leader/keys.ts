/** Leader components that rotate encryption keys and CAs, and monitor all nodes' certificates. */
import { keysWithoutCopy } from "#apiserver/encryption/index.ts";
import { startCaRotationTask, reportCertificateWarnings } from "#cluster/certificates/index.ts";
import { defineComponent, startedComponent, startedWithCleanup } from "../components/component.ts";
import { apiServer } from "../server/api/api-server.ts";
import { controllerManagerUser } from "../server/api/identities.ts";
import { encryption } from "../server/store/encryption.host.ts";
import { store } from "../server/store/store.ts";
import { leaderKey } from "./term.ts";

const keysShownMax = 3;

export const encryptionKeys = defineComponent({
  name: "encryption-key-rotation",
  runsIn: "leader",
  needs: { encryption, leaderKey },
  onError: "restart",
  start: ({ encryption, leaderKey }) => startedComponent(encryption, encryption.lead(leaderKey)),
  async health(encryption) {
    const keys = await encryption.unreadable();
    if (keys.length === 0) return undefined;
    const more = keys.length > keysShownMax ? " and others" : "";
    return { code: "SecretsUnreadable", detail: keys.slice(0, keysShownMax).join(", ") + more };
  },
});

export const snapshotKeys = defineComponent({
  name: "snapshot-keys",
  runsIn: "leader",
  needs: { store },
  start: ({ store }) => startedComponent(store.storage),
  async health(storage) {
    const names = await keysWithoutCopy(storage);
    return names.length === 0
      ? undefined
      : { code: "SnapshotKeysNotExported", detail: `keys: ${names.slice(0, keysShownMax).join(", ")}` };
  },
});

export const authorityRotation = defineComponent({
  name: "ca-rotation",
  runsIn: "leader",
  needs: { store, leaderKey },
  onError: "restart",
  start: ({ world, store, leaderKey }) =>
    startedWithCleanup(startCaRotationTask({ world, storage: store.storage, leaderKey })),
});

export const certificateWarnings = defineComponent({
  name: "certificate-warnings",
  runsIn: "leader",
  needs: { store, apiServer, leaderKey },
  onError: "restart",
  start({ world, store, apiServer, leaderKey }) {
    const client = apiServer.clientFor({ user: controllerManagerUser, userAgent: "agent", leaderKey });
    return startedWithCleanup(reportCertificateWarnings({ world, storage: store.storage, client }));
  },
});
