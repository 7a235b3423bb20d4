/** Finds the FlowSchema of a request: the first matching one by precedence. Pure. */
import type { Draft } from "#api/index.ts";
import { serviceAccountUsername } from "#api/kubun/index.ts";
import type { FlowSchema, NonResourcePolicyRule, ResourcePolicyRule, Subject } from "#api/types/flowcontrol.v1.ts";
import { workerNameOf } from "../authn/worker-group.ts";
import type { UserInfo } from "../types.ts";

export interface FlowRequest {
  readonly user: UserInfo;
  readonly verb: string;
  /** Undefined for non-resource paths. */
  readonly resource: { readonly group: string; readonly resource: string; readonly namespace: string } | undefined;
  readonly path: string;
  /** An urgent request needs no seat, unless its client has another request executing in the same priority level. */
  readonly isUrgent?: boolean;
}

export interface Flow {
  readonly schema: Draft<FlowSchema>;
  readonly level: string;
  /** The user or namespace by which the schema separates its flows. */
  readonly distinguisher: string;
}

/**
 * Returns the name under which a user gets a fair share. The proxies of all nodes have the same username, and so do their
 * DNS servers. Each worker's must count separately, or one of them could starve the others.
 */
export function flowUserOf({ username, groups }: UserInfo): string {
  const worker = workerNameOf(groups);
  return worker === undefined ? username : `${username}@${worker}`;
}

interface SubjectRules {
  readonly schema: Draft<FlowSchema>;
  readonly resourceRules: readonly ResourcePolicyRule[];
  readonly nonResourceRules: readonly NonResourcePolicyRule[];
}

export class FlowClassifier {
  readonly #schemas: readonly Draft<FlowSchema>[];
  /** The schemas whose subjects match each user, which is usually only a few. */
  readonly #ofUser = new WeakMap<UserInfo, readonly SubjectRules[]>();

  constructor(schemas: Iterable<Draft<FlowSchema>>) {
    this.#schemas = [...schemas].sort(byPrecedence);
  }

  /** Returns undefined when nothing matches. */
  classify(request: FlowRequest): Flow | undefined {
    for (const rules of this.#candidatesOf(request.user)) {
      if (!matches(rules, request)) continue;
      const { schema } = rules;
      const level = schema.spec?.priorityLevelConfiguration.name ?? "";
      return { schema, level, distinguisher: distinguisherOf(schema, request) };
    }
    return undefined;
  }

  #candidatesOf(user: UserInfo): readonly SubjectRules[] {
    return this.#ofUser.getOrInsertComputed(user, () => this.#schemasOf(user));
  }

  #schemasOf(user: UserInfo): readonly SubjectRules[] {
    return this.#schemas.flatMap((schema) => {
      const matching = (schema.spec?.rules ?? []).filter(({ subjects }) =>
        subjects.some((each) => isSubject(each, user)),
      );
      if (matching.length === 0) return [];
      const resourceRules = matching.flatMap((rule) => rule.resourceRules ?? []);
      const nonResourceRules = matching.flatMap((rule) => rule.nonResourceRules ?? []);
      return [{ schema, resourceRules, nonResourceRules }];
    });
  }
}

function byPrecedence(left: Draft<FlowSchema>, right: Draft<FlowSchema>): number {
  const difference = precedence(left) - precedence(right);
  if (difference !== 0) return difference;
  return (left.metadata.name ?? "") < (right.metadata.name ?? "") ? -1 : 1;
}

const defaultPrecedence = 1_000;
const precedence = ({ spec }: Draft<FlowSchema>): number => spec?.matchingPrecedence ?? defaultPrecedence;

function isSubject(subject: Subject, { username, groups }: UserInfo): boolean {
  switch (subject.kind) {
    case "User":
      return subject.user?.name === "*" || subject.user?.name === username;
    case "Group":
      return subject.group?.name === "*" || groups.includes(subject.group?.name ?? "");
    case "ServiceAccount": {
      const { namespace = "", name = "" } = subject.serviceAccount ?? {};
      const prefix = serviceAccountUsername(namespace, "");
      return name === "*" ? username.startsWith(prefix) : username === prefix + name;
    }
    default:
      return false;
  }
}

function matches({ resourceRules, nonResourceRules }: SubjectRules, request: FlowRequest): boolean {
  const { verb, resource, path } = request;
  if (resource === undefined) {
    return nonResourceRules.some(
      (rule) => has(rule.verbs, verb) && rule.nonResourceURLs.some((url) => covers(url, path)),
    );
  }
  return resourceRules.some(
    (rule) =>
      has(rule.verbs, verb) &&
      has(rule.apiGroups, resource.group) &&
      has(rule.resources, resource.resource) &&
      (resource.namespace === "" ? rule.clusterScope === true : has(rule.namespaces ?? [], resource.namespace)),
  );
}

const has = (list: readonly string[], value: string): boolean => list.includes(value) || list.includes("*");

/** `url` is a path, a prefix (`/healthz/*`) or `*`. */
function covers(url: string, path: string): boolean {
  return url === "*" || url === path || (url.endsWith("/*") && path.startsWith(url.slice(0, -1)));
}

function distinguisherOf({ spec }: Draft<FlowSchema>, { user, resource }: FlowRequest): string {
  switch (spec?.distinguisherMethod?.type) {
    case "ByUser":
      return flowUserOf(user);
    case "ByNamespace":
      return resource?.namespace ?? "";
    default:
      return "";
  }
}
