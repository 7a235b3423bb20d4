/** The kinds, admission plugins and authorization rules that features add to every API server. */
import { bundledCrds } from "#api/index.ts";
import type { ApiServerExtensions } from "#apiserver/index.ts";
import { alertKinds } from "#features/alerts/api/index.ts";
import { autoscalerKinds } from "#features/autoscaler/api/index.ts";
import { backupKinds } from "#features/backup/api/index.ts";
import { ingressKinds } from "#features/ingress/api/index.ts";
import { ingressAdmissionPlugins, routeReferences } from "#features/ingress/apiserver/index.ts";
import { releaseRequestDefinition } from "#features/releases/api/index.ts";
import { releaseAdmissionPlugins } from "#features/releases/apiserver/index.ts";
import { replicationKinds } from "#features/replication/api/index.ts";

export const apiServerAdditions: ApiServerExtensions = {
  kinds: [
    ...alertKinds,
    ...autoscalerKinds,
    ...backupKinds,
    ...ingressKinds,
    ...replicationKinds,
    releaseRequestDefinition,
  ],
  admissionPlugins: [...ingressAdmissionPlugins, ...releaseAdmissionPlugins],
  nodeReferences: [routeReferences],
};

/** All CRDs in the `kubun.dev` group. */
export const kubunCrds = [...bundledCrds, ...apiServerAdditions.kinds];
