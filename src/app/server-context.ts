/** What the parts of a server get, once its store and its API server run. */
import type { Encryption } from "#apiserver/encryption/index.ts";
import type { ApiServer } from "#apiserver/index.ts";
import type { ClusterPki } from "#lib/pki/index.ts";
import type { Past } from "#store/mvcc/index.ts";
import { LiveCertificates } from "./certificates/live-certificates.ts";
import type { Addresses } from "./config/addresses.ts";
import type { StartContext } from "./node.ts";
import { Backups } from "./parts/backups.ts";
import type { NodeStore } from "./parts/store.ts";

export interface ServerContext extends StartContext {
  readonly store: NodeStore;
  readonly past: Past | undefined;
  readonly encryption: Encryption;
  readonly backups: Backups;
  readonly certificates: LiveCertificates;
  /** `certificates.pki` */
  readonly pki: ClusterPki;
  readonly apiServer: ApiServer;
  readonly addresses: Addresses;
}
