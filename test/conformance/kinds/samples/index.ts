/** One sample object for each stored kind. */
import { admissionSamples } from "./admission.ts";
import { appsSamples } from "./apps.ts";
import { batchSamples } from "./batch.ts";
import { certificateSamples } from "./certificates.ts";
import { controlSamples } from "./control.ts";
import { coreSamples } from "./core.ts";
import { customSamples } from "./custom.ts";
import { deviceSamples } from "./devices.ts";
import { eventSamples } from "./events-and-leases.ts";
import { networkingSamples } from "./networking.ts";
import { policySamples } from "./policy.ts";
import { rbacSamples } from "./rbac.ts";
import type { KindSample } from "./sample.ts";
import { storageSamples } from "./storage.ts";
import { volumeSamples } from "./volumes.ts";

export const kindSamples: readonly KindSample[] = [
  ...coreSamples,
  ...volumeSamples,
  ...appsSamples,
  ...batchSamples,
  ...eventSamples,
  ...policySamples,
  ...networkingSamples,
  ...storageSamples,
  ...rbacSamples,
  ...admissionSamples,
  ...certificateSamples,
  ...controlSamples,
  ...deviceSamples,
  ...customSamples,
];
