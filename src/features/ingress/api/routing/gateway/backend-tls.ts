/** Evaluates BackendTLSPolicies (GEP-1897), which configure TLS from Gateways to Service ports. Pure. */
import { compareByCreationTime, keyOf } from "#api/index.ts";
import type { BackendTlsPolicy, Gateway } from "../../kinds/gateway-api.ts";
import type { BackendTls, DataReference, RouteBackend } from "../route.ts";
import { caReferenceOf, type PlannedCondition, plannedCondition, type GatewayInput } from "./input.ts";

export interface PlannedPolicy {
  readonly policy: BackendTlsPolicy;
  readonly plannedConditions: readonly PlannedCondition[];
  /** Gateways that route to one of the policy's Services. */
  readonly ancestors: readonly Gateway[];
}

interface JudgedPolicy {
  readonly policy: BackendTlsPolicy;
  /** Undefined if the policy is invalid, in which case its Services receive no requests. */
  readonly tls: BackendTls | undefined;
  plannedConditions: readonly PlannedCondition[];
  readonly ancestors: Set<Gateway>;
}

export class BackendTlsPolicies {
  readonly #input: GatewayInput;
  readonly #all: readonly JudgedPolicy[];
  /** Keyed by `namespace/service/port name`. Policies are sorted oldest first, and the first one applies. */
  readonly #byTarget = new Map<string, JudgedPolicy[]>();

  constructor(input: GatewayInput) {
    this.#input = input;
    this.#all = [...input.tlsPolicies.list()].toSorted(compareByCreationTime).map((policy) => judge(policy, input));
    for (const judged of this.#all) {
      const { metadata, spec } = judged.policy;
      for (const { group, kind, name, sectionName = "" } of spec.targetRefs) {
        if (group !== "" || kind !== "Service") continue;
        const key = `${metadata.namespace}/${name}/${sectionName}`;
        const rivals = this.#byTarget.get(key) ?? [];
        this.#byTarget.set(key, [...rivals, judged]);
        if (rivals[0] === undefined || rivals[0] === judged) continue;
        const message = `the older BackendTLSPolicy ${keyOf(rivals[0].policy)} applies to the Service ${name}`;
        judged.plannedConditions = [
          plannedCondition("Accepted", false, "Conflicted", message),
          ...judged.plannedConditions.slice(1),
        ];
      }
    }
  }

  get isEmpty(): boolean {
    return this.#all.length === 0;
  }

  /**
   * Returns the backend with the TLS settings that `gateway` uses. A policy for the port overrides a policy for the
   * whole Service.
   */
  apply<Backend extends RouteBackend>(backend: Backend, gateway: Gateway): Backend {
    if (backend.isInvalid) return backend;
    const service = `${backend.namespace}/${backend.service}`;
    const port = this.#input.services.get(service)?.spec?.ports?.find((each) => each.port === backend.port);
    const policies = [port?.name ?? "", ""].flatMap((name) => this.#byTarget.get(`${service}/${name}`) ?? []);
    for (const { ancestors } of policies) ancestors.add(gateway);
    if (policies[0] === undefined) return backend;
    return policies[0].tls ? { ...backend, tls: policies[0].tls } : { ...backend, isInvalid: true };
  }

  list(): readonly PlannedPolicy[] {
    return this.#all.map(({ policy, plannedConditions, ancestors }) => ({
      policy,
      plannedConditions,
      ancestors: [...ancestors],
    }));
  }
}

function judge(policy: BackendTlsPolicy, { problemOfData }: GatewayInput): JudgedPolicy {
  const { hostname, subjectAltNames = [], caCertificateRefs = [], wellKnownCACertificates } = policy.spec.validation;
  const authorities: DataReference[] = [];
  const problems = caCertificateRefs.flatMap((reference) => {
    const authority = caReferenceOf({ ...reference, namespace: policy.metadata.namespace });
    if (authority === undefined) {
      return plannedCondition(
        "ResolvedRefs",
        false,
        "InvalidKind",
        `${reference.kind} ${reference.name} is not a ConfigMap or Secret`,
      );
    }
    authorities.push(authority);
    const problem = problemOfData(authority);
    return problem
      ? plannedCondition(
          "ResolvedRefs",
          false,
          "InvalidCACertificateRef",
          `${authority.kind} ${authority.name}: ${problem}`,
        )
      : [];
  });
  const isValid = problems.length === 0 && (authorities.length > 0 || wellKnownCACertificates === "System");
  const names = subjectAltNames.flatMap((each) => each.hostname ?? each.uri ?? []);
  return {
    policy,
    tls: isValid ? { serverName: hostname, names: names.length > 0 ? names : [hostname], authorities } : undefined,
    plannedConditions: [
      isValid
        ? plannedCondition("Accepted", true, "Accepted")
        : plannedCondition(
            "Accepted",
            false,
            "NoValidCACertificate",
            "the policy has no valid CA certificate, so its Services receive no requests",
          ),
      problems[0] ?? plannedCondition("ResolvedRefs", true, "ResolvedRefs"),
    ],
    ancestors: new Set(),
  };
}
