/** Describers for namespaces, their quotas and limits, and RBAC. */
import type { LimitRange, Namespace, ResourceQuota } from "#api/types/core.v1.ts";
import type { Role, RoleBinding } from "#api/types/rbac.v1.ts";
import { getKey } from "#lib/base/index.ts";
import type { Describer } from "./describer.ts";
import { conditionTable, type DescribeLine, type DescribeValue, fieldsBlock } from "./text.ts";

export const describeNamespace: Describer<Namespace> = ({ status }, { quotas = [], limitRanges = [] }, nowMs) => [
  ["Status", status?.phase ?? "Active"],
  ["Conditions", status?.conditions?.length ? conditionTable(status.conditions, nowMs) : undefined],
  ["Resource Quotas", fieldsBlock(...quotas.map((each): DescribeLine => [each.metadata.name ?? "", quotaTable(each)]))],
  ["Resource Limits", limitTable(limitRanges)],
];

export const describeQuota: Describer<ResourceQuota> = (quota) => [
  ["Scopes", quota.spec?.scopes?.join(", ")],
  ["Resources", quotaTable(quota)],
];

function quotaTable({ spec, status }: ResourceQuota): DescribeValue {
  const rows = Object.entries(spec?.hard ?? {}).map(([name, hard]) => [
    name,
    getKey(status?.used, name) ?? "<unknown>",
    hard,
  ]);
  return { type: "table", head: ["Resource", "Used", "Hard"], rows };
}

export const describeLimitRange: Describer<LimitRange> = (range) => [["Limits", limitTable([range])]];

function limitTable(ranges: readonly LimitRange[]): DescribeValue {
  const rows = ranges
    .flatMap(({ spec }) => spec?.limits ?? [])
    .flatMap((limit) => {
      const columns = [limit.min, limit.max, limit.defaultRequest, limit.default, limit.maxLimitRequestRatio];
      const names = new Set(columns.flatMap((column) => Object.keys(column ?? {})));
      return Array.from(names, (name) => [limit.type, name, ...columns.map((column) => getKey(column, name) ?? "-")]);
    });
  const head = ["Type", "Resource", "Min", "Max", "Default Request", "Default Limit", "Max Limit/Request Ratio"];
  return { type: "table", head, rows };
}

export const describeRole: Describer<Role> = ({ rules }) => {
  const rows = (rules ?? []).flatMap(
    ({ apiGroups = [""], resources = [""], nonResourceURLs = [], resourceNames = [], verbs }) => {
      const lists = [nonResourceURLs, resourceNames, verbs].map((list) => `[${list.join(" ")}]`);
      return apiGroups.flatMap((group) => resources.map((resource) => [withGroup(resource, group), ...lists]));
    },
  );
  return [["PolicyRule", { type: "table", head: ["Resources", "Non-Resource URLs", "Resource Names", "Verbs"], rows }]];
};

/** Returns a name such as `deployments.apps/scale`. */
export const withGroup = (resource: string, group: string): string =>
  group === "" ? resource : resource.replace(/(?=\/)|$/, `.${group}`);

export const describeRoleBinding: Describer<RoleBinding> = ({ roleRef, subjects = [] }) => {
  const rows = subjects.map(({ kind, name, namespace = "" }) => [kind, name, namespace]);
  return [
    ["Role", fieldsBlock(["Kind", roleRef.kind], ["Name", roleRef.name])],
    ["Subjects", { type: "table", head: ["Kind", "Name", "Namespace"], rows }],
  ];
};
