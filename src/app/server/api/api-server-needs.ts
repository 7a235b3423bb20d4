/** The dependencies that the API server component shares with its host options. */
import { nodeConnections } from "../../common/node-connections.host.ts";
import { nodeIdentity } from "../../common/node.ts";
import { ownRunner } from "../../components/runner.ts";
import { certificates, initialServerAddresses } from "../certificates/certificates.host.ts";
import { componentMetrics } from "../metrics/component-metrics.ts";
import { snapshotWatch } from "../snapshots/snapshot-watch.host.ts";
import { encryption } from "../store/encryption.host.ts";
import { history } from "../store/history.host.ts";
import { store } from "../store/store.ts";
import { credentialRegistry } from "../users/credential-registry.host.ts";
import { accessSettings } from "./access.host.ts";
import { auditLog } from "./audit.host.ts";
import { hostExtensions, serverComposition } from "../composition.ts";
import { loopLag } from "./loop-lag.host.ts";

export const apiServerNeeds = {
  identity: nodeIdentity,
  runner: ownRunner,
  certificates,
  addresses: initialServerAddresses,
  store,
  history,
  snapshots: snapshotWatch,
  encryption,
  audit: auditLog,
  access: accessSettings,
  loopLag,
  componentMetrics,
  composition: serverComposition,
  extensions: hostExtensions,
  nodes: nodeConnections,
  users: credentialRegistry,
};
