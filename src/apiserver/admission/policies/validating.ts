/**
 * ValidatingAdmissionPolicy: evaluates policies, and denies, warns or audits on failure as their bindings specify.
 *
 * @see k8s.io/apiserver/pkg/admission/plugin/policy/validating
 */
import { ApiError, type Draft, forbidden, kinds, type ResourceDefinition } from "#api/index.ts";
import type {
  ValidatingAdmissionPolicy,
  ValidatingAdmissionPolicyBinding,
} from "#api/types/admissionregistration.v1.ts";
import type { CelVariables } from "#api/cel/index.ts";
import {
  type CompiledValidatingPolicy,
  compileValidatingPolicy,
  evaluateValidatingPolicy,
} from "#api/policies/index.ts";
import { lookupTable } from "#lib/base/index.ts";
import { resourceName } from "../../registry/keys.ts";
import { withAuthorizerDecisions } from "../awaited-decisions.ts";
import type { AdmissionPlugin, AdmissionRequest, PluginContext } from "../plugin.ts";
import { runYielding } from "../run-yielding.ts";
import { requestVariables, withParamsVariable } from "../request-variables.ts";
import { convertRequest } from "../versioned-request.ts";
import { type BoundPolicy, candidatePolicies, policySources } from "./bound-policies.ts";
import { policyInvocationsOf } from "./invocations.ts";

type ValidatingPolicy = BoundPolicy<
  Draft<ValidatingAdmissionPolicy>,
  Draft<ValidatingAdmissionPolicyBinding>,
  CompiledValidatingPolicy
>;

/** Maximum length of each audit annotation. */
const annotationLengthMax = 10 * 1024;
const auditedFailuresMax = 50;

export function validatingPolicies(context: PluginContext): AdmissionPlugin {
  const policies = policySources<
    Draft<ValidatingAdmissionPolicy>,
    Draft<ValidatingAdmissionPolicyBinding>,
    CompiledValidatingPolicy
  >(context, {
    policies: kinds.validatingAdmissionPolicies,
    bindings: kinds.validatingAdmissionPolicyBindings,
    compile: ({ spec }) => compileValidatingPolicy(spec ?? {}),
  });
  return {
    name: "ValidatingAdmissionPolicy",
    operations: ["CREATE", "UPDATE", "DELETE", "CONNECT"],
    configure: policies.configure,
    matches: (request) => candidatePolicies(context, policies.of(request), request).length > 0,
    async validate(request) {
      const report = new FailureReport(request);
      const variables = variablesOf(context, request);
      for (const each of candidatePolicies(context, policies.of(request), request)) {
        await evaluate(context, each, { request, variables, report });
      }
      report.finish();
    },
  };
}

interface Evaluation {
  readonly request: AdmissionRequest;
  readonly variables: (definition: ResourceDefinition) => Promise<CelVariables>;
  readonly report: FailureReport;
}

/** Returns the CEL variables, built once per resource version that a policy matches. */
function variablesOf(context: PluginContext, request: AdmissionRequest): Evaluation["variables"] {
  const known = new Map<ResourceDefinition, Promise<CelVariables>>();
  const make = async (definition: ResourceDefinition): Promise<CelVariables> =>
    requestVariables(context, request, await convertRequest(context, request, definition));
  return (definition) => {
    const variables = known.get(definition) ?? make(definition);
    known.set(definition, variables);
    return variables;
  };
}

async function evaluate(
  context: PluginContext,
  bound: ValidatingPolicy,
  { request, variables, report }: Evaluation,
): Promise<void> {
  const { policy, compiled } = bound;
  const name = policy.metadata?.name ?? "";
  for (const invocation of await policyInvocationsOf(context, bound, request)) {
    const binding = invocation.binding?.metadata?.name;
    if (invocation.type === "misconfigured") {
      if (compiled.failurePolicy !== "Ignore") report.deny({ policy: name, binding, message: invocation.message });
      continue;
    }
    const known = withParamsVariable(await variables(invocation.definition), invocation.param);
    const result = await withAuthorizerDecisions(() => runYielding(context, evaluateValidatingPolicy(compiled, known)));
    const actions = invocation.binding.spec?.validationActions ?? [];
    for (const { index, message, reason } of result.denials) {
      const of = { message, policy: name, binding };
      if (actions.includes("Deny")) report.deny({ ...of, reason });
      if (actions.includes("Warn")) {
        request.warn(`Validation failed for ValidatingAdmissionPolicy '${name}' with binding '${binding}': ${message}`);
      }
      if (actions.includes("Audit")) report.audit({ ...of, expressionIndex: index, validationActions: actions });
    }
    for (const message of result.annotationFailures) report.deny({ policy: name, binding, message });
    for (const { key, value } of result.annotations) report.annotate(`${name}/${key}`, value);
  }
}

interface Denial {
  readonly policy: string;
  readonly binding: string | undefined;
  readonly message: string;
  readonly reason?: string | undefined;
}

/** Collects the failures of all policies, and reports them once. */
class FailureReport {
  readonly #request: AdmissionRequest;
  #denial: Denial | undefined;
  readonly #audited: object[] = [];
  readonly #annotations = new Map<string, Set<string>>();

  constructor(request: AdmissionRequest) {
    this.#request = request;
  }

  /** Only the first denial is reported to the client. */
  deny(denial: Denial): void {
    this.#denial ??= denial;
  }

  audit(failure: object): void {
    if (this.#audited.length < auditedFailuresMax) this.#audited.push(failure);
  }

  /** Each binding of a policy can add a value. */
  annotate(key: string, value: string): void {
    const values = this.#annotations.get(key) ?? new Set();
    this.#annotations.set(key, values.add(value.slice(0, annotationLengthMax)));
  }

  /** Writes the audit annotations, then throws the denial, if there is one. */
  finish(): void {
    const client = this.#request.client!;
    for (const [key, values] of this.#annotations) client.annotate(key, [...values].join(", "));
    if (this.#audited.length > 0) {
      client.annotate("validation.policy.admission.k8s.io/validation_failure", JSON.stringify(this.#audited));
    }
    if (this.#denial) throw refusal(this.#request, this.#denial);
  }
}

const codes = lookupTable<number>({ Unauthorized: 401, Forbidden: 403, RequestEntityTooLarge: 413 });

function refusal({ definition, name }: AdmissionRequest, denial: Denial): ApiError {
  const by = denial.binding === undefined ? "" : ` with binding '${denial.binding}'`;
  const message = `ValidatingAdmissionPolicy '${denial.policy}'${by} denied request: ${denial.message}`;
  const { status } = forbidden(resourceName(definition), name || "Unknown", message);
  const reason = denial.reason ?? "Invalid";
  return new ApiError({
    ...status,
    reason,
    code: codes[reason] ?? 422,
    details: { ...status.details, causes: [{ message }] },
  });
}
