import type { CustomResourceDefinition } from "../types/apiextensions.v1.ts";
import { addressPoolDefinition } from "./address-pool.ts";
import { clusterImageDefinition } from "./cluster-image.ts";

export * from "./gateway-api.ts";
export { type AddressPool, addressPools } from "./address-pool.ts";
export { type ClusterImage, clusterImages, workerImagePrefix } from "./cluster-image.ts";

export const bundledDefinitions: readonly CustomResourceDefinition[] = [addressPoolDefinition, clusterImageDefinition];
