/** A ReleaseRequest asks the leader to carry out one deployment. Its order is in Secrets, because it has secret values. */
import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex, utf8ToBytes } from "@noble/hashes/utils.js";
import {
  arrayProperty,
  countProperty,
  defineBundledKind,
  describedStringProperty,
  immutableSpecRule,
  objectProperty,
  stringProperty,
} from "#api/bundled/index.ts";
import { canonicalJson, type Draft, type NamespacedObject } from "#api/index.ts";
import type { AcceptedRisks, Risk } from "./risks.ts";

export interface RollbackOptions {
  /** Defaults to the result of `defaultRollbackTarget`. */
  readonly number?: number | undefined;
  /** Runs the old code with the current variables, as is needed after a password change. */
  readonly keepsVariables?: boolean | undefined;
  /** Leaves the image pins alone, so that the next deployment retries the new image instead of succeeding with the old. */
  readonly isAutomatic?: boolean;
}

/** What differs between the ways to declare a release. `source` is in the format of the application's tool. */
export type Intent =
  | { readonly action: "Deploy"; readonly source: unknown }
  | { readonly action: "Scale"; readonly name: string; readonly replicas: number }
  | ({ readonly action: "Rollback" } & RollbackOptions);

export interface Order {
  readonly tool: string;
  /** The name that the user gave the application. */
  readonly name: string;
  readonly intent: Intent;
  readonly accepted: AcceptedRisks;
  /** False if the client returns once the workloads have started. The release is verified either way. */
  readonly waits: boolean;
  readonly timeoutMs?: number | undefined;
}

export interface ReleaseRequest extends NamespacedObject {
  readonly spec: {
    readonly application: string;
    readonly action: Intent["action"];
    readonly parts: number;
    readonly digest: string;
    readonly author?: { readonly user: string; readonly time: string; readonly delegation?: string };
  };
  readonly status?: RequestStatus;
}

export interface RequestStatus {
  readonly phase: "Queued" | "Deploying" | "Succeeded" | "Failed" | "Canceled";
  readonly message?: string | undefined;
  readonly release?: number | undefined;
  readonly startTime?: string;
  readonly endTime?: string;
  readonly hasStarted?: boolean;
  readonly rollsBack?: boolean;
  /** A step without a subject is a warning. */
  readonly steps?: readonly { readonly subject?: string; readonly text: string }[] | undefined;
  readonly unconfirmed?: readonly Risk[] | undefined;
}

/** Labels the Secrets of an order with its application. */
export const orderOfLabel = "kubun.dev/release-order-of";
export const orderPartsMax = 32;

export const digestOf = (value: unknown): string => bytesToHex(sha256(utf8ToBytes(canonicalJson(value))));

export const orderPartName = (request: string, index: number): string => `${request}.order-${index}`;

/** What the author's delegation is valid for. */
export const delegatedSubjectOf = ({ metadata: { namespace, name }, spec }: Draft<ReleaseRequest>): string =>
  digestOf([namespace, name, spec!.application, spec!.digest, spec!.author?.user, spec!.author?.time]);

export const isOpenRequest = ({ metadata, status }: ReleaseRequest): boolean =>
  !metadata.deletionTimestamp && (status === undefined || status.phase === "Queued" || status.phase === "Deploying");

const flag = (description: string) => ({ type: "boolean", description });

export const { reference: releaseRequests, definition: releaseRequestDefinition } = defineBundledKind<ReleaseRequest>({
  kind: "ReleaseRequest",
  plural: "releaserequests",
  namespaced: true,
  description: "One deployment of an application, which the leader carries out as its author. Deleting it cancels it.",
  columns: [
    { name: "Action", type: "string", jsonPath: ".spec.action" },
    { name: "User", type: "string", jsonPath: ".spec.author.user" },
    { name: "Phase", type: "string", jsonPath: ".status.phase" },
    { name: "Release", type: "integer", jsonPath: ".status.release" },
  ],
  spec: {
    ...immutableSpecRule("a release request"),
    ...objectProperty(
      {
        application: { ...describedStringProperty("As in compose-shop."), pattern: "^[a-z][-a-z0-9]{0,61}[a-z0-9]$" },
        action: { ...stringProperty, enum: ["Deploy", "Scale", "Rollback"] },
        parts: { ...countProperty, maximum: orderPartsMax, description: "The number of Secrets that hold the order." },
        digest: { ...describedStringProperty("The SHA-256 of the order."), maxLength: 64 },
        author: {
          ...objectProperty({ user: stringProperty, time: stringProperty, delegation: stringProperty }),
          description: "Set by the API server.",
        },
      },
      ["application", "action", "parts", "digest"],
    ),
  },
  status: objectProperty({
    phase: describedStringProperty("Queued, Deploying, Succeeded, Failed or Canceled."),
    message: stringProperty,
    release: { ...countProperty, description: "The number in the history. Absent if nothing has changed." },
    startTime: stringProperty,
    endTime: stringProperty,
    hasStarted: flag("Whether all workloads have started."),
    rollsBack: flag("Whether the release has failed, and asks for a rollback."),
    steps: arrayProperty(objectProperty({ subject: stringProperty, text: stringProperty })),
    unconfirmed: arrayProperty(
      objectProperty({ type: stringProperty, name: stringProperty, items: arrayProperty(stringProperty) }),
    ),
  }),
});
