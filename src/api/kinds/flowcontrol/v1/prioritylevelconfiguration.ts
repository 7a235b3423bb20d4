import type { Draft } from "#api/meta/object.ts";
import { ageColumn, nameColumn, textColumn } from "../../columns.ts";
import { checkRange } from "#api/meta/names.ts";
import { forbiddenField, invalidValue, notSupported, required } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import { defineResource, statusOnlyStrategy, statusSubresource, initialStatus } from "../../resource-definition.ts";
import type { TableColumn } from "../../resource-definition.ts";
import type {
  ExemptPriorityLevelConfiguration,
  LimitedPriorityLevelConfiguration,
  LimitResponse,
  PriorityLevelConfiguration,
  PriorityLevelConfigurationSpec,
  QueuingConfiguration,
} from "#api/types/flowcontrol.v1.ts";
import { validateFlowConditions } from "./conditions.ts";
import { validateMandatoryPriorityLevel } from "./mandatory.ts";

const queuesMax = 10_000_000;
/** The hash that assigns queues to flows has this many bits. */
const hashBits = 60;

export const priorityLevelConfigurations = defineResource<PriorityLevelConfiguration>({
  group: "flowcontrol.apiserver.k8s.io",
  version: "v1",
  kind: "PriorityLevelConfiguration",
  plural: "prioritylevelconfigurations",
  namespaced: false,
  subresources: [statusSubresource("PriorityLevelConfiguration")],
  hasGeneration: true,
  defaults: ({ spec }) => {
    if (spec) defaultSpec(spec);
  },
  ...statusOnlyStrategy,
  prepareForCreate: initialStatus({}),
  validate: ({ metadata, spec }) => {
    const name = metadata.name ?? "";
    const complete = spec ?? ({} as PriorityLevelConfigurationSpec);
    return [...validateSpec(name, complete, "spec"), ...validateMandatoryPriorityLevel(name, complete)];
  },
  validateStatusUpdate: ({ status }) => validateFlowConditions(status?.conditions),
  columns: [
    nameColumn,
    textColumn("Type", "Limited or Exempt", ({ spec }) => spec?.type ?? ""),
    limitColumn(
      "NominalConcurrencyShares",
      "Shares of the server's concurrency",
      ({ nominalConcurrencyShares }) => nominalConcurrencyShares,
    ),
    queueColumn("Queues", "Number of queues", ({ queues }) => queues),
    queueColumn("HandSize", "Number of queues that a flow can use", ({ handSize }) => handSize),
    queueColumn(
      "QueueLengthLimit",
      "Maximum number of requests in a queue",
      ({ queueLengthLimit }) => queueLengthLimit,
    ),
    ageColumn,
  ],
});

type Level = Draft<PriorityLevelConfiguration>;

function limitColumn(
  name: string,
  description: string,
  value: (limited: LimitedPriorityLevelConfiguration) => number | undefined,
): TableColumn<Level> {
  return textColumn(name, description, ({ spec }) => (spec?.limited ? String(value(spec.limited) ?? 0) : "<none>"));
}

function queueColumn(
  name: string,
  description: string,
  value: (queuing: QueuingConfiguration) => number | undefined,
): TableColumn<Level> {
  return textColumn(name, description, ({ spec }) => {
    const queuing = spec?.limited?.limitResponse?.queuing;
    return queuing ? String(value(queuing) ?? 0) : "<none>";
  });
}

function defaultSpec(spec: PriorityLevelConfigurationSpec): void {
  if (spec.type === "Exempt") spec.exempt ??= {};
  if (spec.exempt) {
    spec.exempt.nominalConcurrencyShares ??= 0;
    spec.exempt.lendablePercent ??= 0;
  }
  if (!spec.limited) return;
  spec.limited.nominalConcurrencyShares ??= 30;
  spec.limited.lendablePercent ??= 0;
  const queuing = spec.limited.limitResponse?.queuing;
  if (!queuing) return;
  queuing.handSize ||= 8;
  queuing.queues ||= 64;
  queuing.queueLengthLimit ||= 50;
}

function validateSpec(name: string, spec: PriorityLevelConfigurationSpec, path: string): FieldError[] {
  const { type = "", limited, exempt } = spec;
  const errors: FieldError[] = [];
  if ((name === "exempt") !== (type === "Exempt")) {
    errors.push(invalidValue(`${path}.type`, type, "type must be 'Exempt' if and only if name is 'exempt'"));
  }
  switch (type) {
    case "Exempt":
      if (limited) errors.push(forbiddenField(`${path}.limited`, "must be nil if the type is not Limited"));
      return exempt ? [...errors, ...validateExempt(exempt, `${path}.exempt`)] : errors;
    case "Limited":
      if (exempt) errors.push(forbiddenField(`${path}.exempt`, "must be nil if the type is Limited"));
      if (limited) return [...errors, ...validateLimited(limited, `${path}.limited`)];
      return [...errors, required(`${path}.limited`, "must not be empty when type is Limited")];
    default:
      return [...errors, notSupported(`${path}.type`, type, ["Exempt", "Limited"])];
  }
}

function validateShares(
  { nominalConcurrencyShares: shares = 0, lendablePercent: lendable = 0 }: ExemptPriorityLevelConfiguration,
  path: string,
): FieldError[] {
  const errors = checkRange(lendable, 0, 100).map((message) =>
    invalidValue(`${path}.lendablePercent`, lendable, message),
  );
  if (shares >= 0) return errors;
  return [invalidValue(`${path}.nominalConcurrencyShares`, shares, "must be a non-negative integer"), ...errors];
}

const validateExempt = validateShares;

function validateLimited(limited: LimitedPriorityLevelConfiguration, path: string): FieldError[] {
  const { borrowingLimitPercent: borrowing } = limited;
  const errors = [
    ...validateShares(limited, path),
    ...validateLimitResponse(limited.limitResponse ?? {}, `${path}.limitResponse`),
  ];
  if (borrowing !== undefined && borrowing < 0) {
    const detail = "if specified, must be a non-negative integer";
    errors.push(invalidValue(`${path}.borrowingLimitPercent`, borrowing, detail));
  }
  return errors;
}

function validateLimitResponse({ type = "", queuing }: Partial<LimitResponse>, path: string): FieldError[] {
  const field = `${path}.queuing`;
  switch (type) {
    case "Reject":
      if (!queuing) return [];
      return [forbiddenField(field, "must be nil if limited.limitResponse.type is not Limited")];
    case "Queue":
      if (queuing) return validateQueuing(queuing, field);
      return [required(field, "must not be empty if limited.limitResponse.type is Limited")];
    default:
      return [notSupported(`${path}.type`, type, ["Queue", "Reject"])];
  }
}

/** A flow's queues are all derived from one hash (shuffle sharding), so the hand must fit in the hash's bits. */
function validateQueuing(queuing: QueuingConfiguration, path: string): FieldError[] {
  const { queues = 0, handSize = 0, queueLengthLimit = 0 } = queuing;
  const errors: FieldError[] = [];
  const refuse = (field: string, value: number, detail: string) =>
    errors.push(invalidValue(`${path}.${field}`, value, detail));
  if (queueLengthLimit <= 0) refuse("queueLengthLimit", queueLengthLimit, "must be positive");
  if (queues <= 0) refuse("queues", queues, "must be positive");
  else if (queues > queuesMax) refuse("queues", queues, `must not be greater than ${queuesMax}`);
  const bits = Math.ceil(Math.log2(queues) * handSize);
  if (handSize <= 0) refuse("handSize", handSize, "must be positive");
  else if (handSize > queues) refuse("handSize", handSize, `should not be greater than queues (${queues})`);
  else if (bits > hashBits) {
    const what = `required entropy bits of deckSize ${queues} and handSize ${handSize}`;
    refuse("handSize", handSize, `${what} should not be greater than ${hashBits}`);
  }
  return errors;
}
