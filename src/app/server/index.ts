/** The server components and identities that features depend on. */
export { apiServer } from "./api/api-server.ts";
export { systemAdminUser, systemUser } from "./api/identities.ts";
export { hostExtensions } from "./composition.ts";
export { ClusterSnapshots, type ClusterSnapshotsOptions } from "./snapshots/cluster-snapshots.ts";
export type { NodeStore } from "./store/node-store.ts";
export { store } from "./store/store.ts";
