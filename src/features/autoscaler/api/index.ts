/** The NodePool kind. */
import type { Manifest } from "#api/index.ts";
import type { CustomResourceDefinition } from "#api/types/apiextensions.v1.ts";
import { nodePoolDefinition } from "./node-pool.ts";

export * from "./node-pool.ts";

export const autoscalerKinds: readonly Manifest<CustomResourceDefinition>[] = [nodePoolDefinition];
