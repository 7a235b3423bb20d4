/**
 * A DeviceTaintRule lets an administrator taint devices, with the same effect as a taint set by their driver
 * (KEP-5055).
 */
import { validateDns1123Label } from "#api/meta/checks.ts";
import type { Draft } from "#api/meta/object.ts";
import { type FieldError, tooMany } from "#api/meta/status.ts";
import { formatAge, formatTime } from "#api/meta/time.ts";
import { validateConditions } from "#api/meta/validate-conditions.ts";
import type { DeviceTaint, DeviceTaintRule, DeviceTaintSelector } from "#api/types/resource.v1.ts";
import { ageColumn, nameColumn, textColumn } from "../../columns.ts";
import { validateDriverName } from "../../core/v1/driver-name.ts";
import { defineResource, separateStatusStrategy, statusSubresource } from "../../resource-definition.ts";
import { validateTaint } from "./device.ts";
import { validatePoolName } from "./names.ts";

const conditionsMax = 8;

export const deviceTaintRules = defineResource<DeviceTaintRule>({
  group: "resource.k8s.io",
  version: "v1",
  kind: "DeviceTaintRule",
  plural: "devicetaintrules",
  namespaced: false,
  subresources: [statusSubresource("DeviceTaintRule")],
  allowsUnconditionalUpdate: false,
  hasGeneration: true,
  prepareForCreate(rule, { nowMs }) {
    separateStatusStrategy.prepareForCreate(rule);
    if (rule.spec?.taint) rule.spec.taint.timeAdded ??= formatTime(nowMs);
  },
  prepareForUpdate(next, old, { nowMs }) {
    separateStatusStrategy.prepareForUpdate(next, old);
    const taint = next.spec?.taint;
    const before = old.spec?.taint;
    if (!taint) return;
    // Reset the time if the effect changes, because `tolerationSeconds` counts from it.
    const timeAdded = taint.timeAdded ?? before?.timeAdded;
    const isNew = timeAdded === undefined || (taint.effect !== before?.effect && timeAdded === before?.timeAdded);
    taint.timeAdded = isNew ? formatTime(nowMs) : timeAdded;
  },
  validate: ({ spec }) => [
    ...validateSelector(spec?.deviceSelector ?? {}, "spec.deviceSelector"),
    ...validateTaint(spec?.taint ?? ({} as DeviceTaint), "spec.taint"),
  ],
  validateStatusUpdate: ({ status: { conditions = [] } = {} }) =>
    conditions.length > conditionsMax
      ? [tooMany("status.conditions", conditions.length, conditionsMax)]
      : validateConditions(conditions, "status.conditions"),
  columns: [
    nameColumn,
    textColumn("Key", "Key of the taint", ({ spec }) => spec?.taint?.key ?? ""),
    textColumn("Value", "Value of the taint", ({ spec }) => spec?.taint?.value ?? ""),
    textColumn("Effect", "Effect of the taint", ({ spec }) => spec?.taint?.effect ?? ""),
    textColumn("TimeAdded", "Age of the effect", ({ spec }, nowMs) => formatAge(spec?.taint?.timeAdded, nowMs)),
    ageColumn,
  ],
});

/** A rule without a selector selects no devices, and an empty selector selects all. */
export function selectsDevice({ spec }: Draft<DeviceTaintRule>, id: Required<DeviceTaintSelector>): boolean {
  const selector = spec.deviceSelector;
  if (!selector) return false;
  return (["driver", "pool", "device"] as const).every((key) => (selector[key] ?? id[key]) === id[key]);
}

function validateSelector({ driver, pool, device }: DeviceTaintSelector, path: string): FieldError[] {
  return [
    ...(driver === undefined ? [] : validateDriverName(driver, `${path}.driver`)),
    ...(pool === undefined ? [] : validatePoolName(pool, `${path}.pool`)),
    ...(device === undefined ? [] : validateDns1123Label(device, `${path}.device`)),
  ];
}
