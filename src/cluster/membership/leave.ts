/** The requests with which a node leaves its cluster. `cluster/api/leave-handlers.ts` serves them. */
import * as v from "valibot";
import type { Client } from "#api/client/index.ts";
import type { VolumeMove } from "#api/index.ts";
import { readJsonResponse } from "#lib/base/schema/index.ts";
import { clusterApiPaths } from "#store/cluster/index.ts";
import { type LeavePlan, leavePlanSchema } from "./leave-plan.ts";

export const leaveStepSchema = v.picklist([
  "plan",
  "startMoves",
  "readMoves",
  "evict",
  "resign",
  "forget",
  "forgetAndWipe",
]);
export type LeaveStep = v.InferOutput<typeof leaveStepSchema>;

/** The steps of `agent leave`, in order. Each can be repeated. */
export interface LeaveClient {
  /** Changes nothing. Rejects if the store cannot do without this node. */
  plan(): Promise<LeavePlan>;
  /** Cordons the node, and starts to move its volumes. */
  startMoves(): Promise<readonly VolumeMove[]>;
  /** Returns all moves from this node. */
  readMoves(): Promise<readonly VolumeMove[]>;
  /** Cordons the node, and evicts the pods that disruption budgets allow. Returns the pods that are not gone yet. */
  evict(): Promise<readonly string[]>;
  /** Hands over the node's vote, and ends its membership. With `willWipe`, the cluster advises no credential rotation. */
  finish(options?: { readonly willWipe?: boolean | undefined }): Promise<void>;
}

export interface LeaveClientOptions {
  /** Acts as this node. */
  readonly client: Client;
  /** Called before the Node is deleted. Must stop the kubelet, which would create the Node again. */
  readonly beforeRemoval: () => Promise<void>;
  /** Called when the membership in the data directory has become void. */
  readonly onRemoved: () => void;
}

export function createLeaveClient({ client, beforeRemoval, onRemoved }: LeaveClientOptions): LeaveClient {
  const post = (step: LeaveStep) =>
    client.raw(clusterApiPaths.leave, { method: "POST", body: JSON.stringify({ step }) });
  const moves = async (step: LeaveStep) => (await (await post(step)).json()) as readonly VolumeMove[];
  return {
    plan: async () => readJsonResponse(leavePlanSchema, await post("plan"), "the server"),
    startMoves: () => moves("startMoves"),
    readMoves: () => moves("readMoves"),
    evict: async () => readJsonResponse(v.array(v.string()), await post("evict"), "the server"),
    async finish({ willWipe } = {}) {
      // The vote goes first, so that a node that has to stay still has its kubelet.
      await post("resign");
      await beforeRemoval();
      await post(willWipe ? "forgetAndWipe" : "forget");
      onRemoved();
    },
  };
}
