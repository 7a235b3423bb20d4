/**
 * Reads and writes the fields behind a Scale. Built-in workloads have them at fixed paths, and custom resources at the
 * paths in their CRD.
 */
import {
  formatSelector,
  selectorFromLabels,
  selectorFromLabelSelector,
  type KubeObject,
  type ResourceDefinition,
  type ScalePaths,
} from "#api/index.ts";
import type { LabelSelector } from "#api/types/meta.v1.ts";
import { getKey, setKey } from "#lib/base/index.ts";

export interface ScaleFields {
  /** `wanted` is undefined if a custom resource lacks the field. */
  read(object: KubeObject): {
    readonly wanted: number | undefined;
    readonly present: number;
    readonly selector: string;
  };
  /** Mutates `object`. */
  setWanted(object: KubeObject, replicas: number): void;
}

export function scaleFieldsOf({ custom }: ResourceDefinition): ScaleFields {
  return custom?.scale ? customFields(custom.scale) : workloadFields;
}

interface Workload extends KubeObject {
  spec?: { replicas?: number; selector?: LabelSelector | Record<string, string> };
  status?: { replicas?: number };
}

const workloadFields: ScaleFields = {
  read(object) {
    const { spec, status } = object as Workload;
    return { wanted: spec?.replicas ?? 0, present: status?.replicas ?? 0, selector: selectorText(spec?.selector) };
  },
  setWanted(object, replicas) {
    const workload = object as Workload;
    workload.spec = { ...workload.spec, replicas };
  },
};

/** Workloads use a LabelSelector, and ReplicationControllers a plain map. */
function selectorText(selector: LabelSelector | Record<string, string> | undefined): string {
  if (selector === undefined) return "";
  const isLabelSelector = typeof selector["matchLabels"] === "object" || Array.isArray(selector["matchExpressions"]);
  return formatSelector(
    isLabelSelector
      ? selectorFromLabelSelector(selector as LabelSelector)
      : selectorFromLabels(selector as Record<string, string>),
  );
}

/** Paths have no wildcards: `.spec.replicas`. */
function customFields({ specReplicasPath, statusReplicasPath, labelSelectorPath }: ScalePaths): ScaleFields {
  const at = (object: KubeObject, path: string): unknown =>
    path
      .slice(1)
      .split(".")
      .reduce<unknown>((value, key) => (isFields(value) ? getKey(value, key) : undefined), object);
  return {
    read(object) {
      const wanted = at(object, specReplicasPath);

      const present = at(object, statusReplicasPath);
      const selector = labelSelectorPath ? at(object, labelSelectorPath) : "";
      return {
        wanted: typeof wanted === "number" ? wanted : undefined,
        present: typeof present === "number" ? present : 0,
        selector: typeof selector === "string" ? selector : "",
      };
    },
    setWanted(object, replicas) {
      const keys = specReplicasPath.slice(1).split(".");
      const last = keys.pop()!;
      let fields = object as unknown as Fields;
      for (const key of keys) {
        setKey(fields, key, getKey(fields, key) ?? {});
        fields = fields[key] as Fields;
      }
      setKey(fields, last, replicas);
    },
  };
}

type Fields = Record<string, unknown>;
const isFields = (value: unknown): value is Fields => typeof value === "object" && value !== null;
