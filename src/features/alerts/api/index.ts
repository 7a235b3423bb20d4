/** The kind AlertReceiver. */
import type { Manifest } from "#api/index.ts";
import type { CustomResourceDefinition } from "#api/types/apiextensions.v1.ts";
import { alertReceiverDefinition } from "./alert-receiver.ts";

export * from "./alert-receiver.ts";

export const alertKinds: readonly Manifest<CustomResourceDefinition>[] = [alertReceiverDefinition];
