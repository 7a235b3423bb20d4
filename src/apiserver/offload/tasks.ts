/**
 * The steps of a write that are slow for a large object: decoding, patching, field ownership and validation. They are
 * pure, so a worker thread can run them. Arguments and results are plain data.
 */
import {
  applyPatch,
  type Draft,
  type ParsedApplyConfiguration,
  decodeBody,
  type DecodeResult,
  type FieldError,
  type KubeObject,
  type PatchRequest,
  parseApplyConfiguration,
  type ResourceDefinition,
  validateForCreate,
  validateForStatusUpdate,
  validateForUpdate,
} from "#api/index.ts";
import type { CustomResourceDefinition } from "#api/types/apiextensions.v1.ts";
import { encodeObject, type ObjectFormat } from "../handlers/response/encoders.ts";
import type { FieldOwners, FieldWrite } from "../registry/field-owners.ts";
import type { StoredValue } from "../registry/stored.ts";
import type { ApiScheme } from "../registry/scheme.ts";

/** Names a resource. */
export interface ResourceReference {
  readonly group: string;
  readonly version: string;
  readonly resource: string;
  /** For a custom resource: its `CustomResource.id`, and its CRD if the worker thread does not have it yet. */
  readonly custom?: { readonly id: string; readonly definition?: Draft<CustomResourceDefinition> };
}

interface OfResource {
  readonly of: ResourceReference;
}

export type ValidationKind = "create" | "update" | "status";

type PlainWrite = Omit<FieldWrite, "warn">;

export interface OffloadTasks {
  decode(task: OfResource & { readonly bytes: Uint8Array; readonly contentType: string | null }): DecodeResult;
  patch(task: OfResource & Pick<PatchRequest, "patch" | "contentType" | "original">): DecodeResult;
  readConfiguration(task: { readonly bytes: Uint8Array }): ParsedApplyConfiguration;
  /** Returns the new managedFields. */
  own(
    task: OfResource & {
      readonly next: KubeObject;
      readonly old: KubeObject | undefined;
      readonly write: PlainWrite;
    },
  ): Promise<KubeObject["metadata"]["managedFields"]>;
  apply(
    task: OfResource & {
      readonly live: KubeObject;
      readonly configuration: ParsedApplyConfiguration["object"];
      readonly write: PlainWrite & { readonly force: boolean };
    },
  ): Promise<KubeObject>;
  /** Encodes a stored object in the requested format. */
  encode(task: OfResource & { readonly stored: StoredValue; readonly format: ObjectFormat }): Uint8Array;
  validate(
    task: OfResource & {
      readonly what: ValidationKind;
      readonly next: KubeObject;
      readonly old: KubeObject | undefined;
    },
  ): readonly FieldError[];
}

const noWarnings = (): void => {};

export function createOffloadTasks(
  find: (of: ResourceReference) => ResourceDefinition,
  versions: ApiScheme,
  fieldOwners: FieldOwners,
): OffloadTasks {
  return {
    decode: ({ of, ...body }) => decodeBody({ ...body, type: find(of).type }),
    patch: ({ of, ...request }) => applyPatch({ ...request, type: find(of).type }),
    readConfiguration: ({ bytes }) => parseApplyConfiguration(bytes),
    async own({ of, next, old, write }) {
      const object = { ...next, metadata: { ...next.metadata } };
      await fieldOwners.update(find(of), object, old, { ...write, warn: noWarnings });
      return object.metadata.managedFields;
    },
    apply: ({ of, live, configuration, write }) =>
      fieldOwners.apply(find(of), live, configuration, { ...write, warn: noWarnings }),
    encode: ({ of, stored, format }) => encodeObject({ versions, definition: find(of) }, stored, format),
    validate: ({ of, ...task }) => runValidation(find(of), task),
  };
}

export function runValidation(
  definition: ResourceDefinition,
  { what, next, old }: Omit<Parameters<OffloadTasks["validate"]>[0], "of">,
): readonly FieldError[] {
  if (what === "create") return validateForCreate(definition, next);
  return (what === "status" ? validateForStatusUpdate : validateForUpdate)(definition, next, old!);
}
