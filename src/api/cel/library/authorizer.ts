/**
 * Authorization checks: `authorizer.group('apps').resource('deployments').namespace('x').check('get')`. These functions
 * build the request, and the `authorizer` variable holds the function that decides it.
 */
import { checkDns1123Label, checkDns1123Subdomain } from "#api/index.ts";
import { EvaluationError } from "../errors.ts";
import { memberOverload, type Overload } from "../functions.ts";
import { type CostBudget, OpaqueValue } from "../values.ts";

export interface AuthorizationQuery {
  /** Undefined for the requesting user. */
  readonly serviceAccount: { readonly namespace: string; readonly name: string } | undefined;
  readonly verb: string;
  readonly of:
    | { readonly path: string }
    | {
        readonly group: string;
        readonly resource: string;
        readonly subresource: string;
        readonly namespace: string;
        readonly name: string;
        /** A malformed selector is ignored. */
        readonly fieldSelector: string;
      };
}

export interface AuthorizationResult {
  readonly allowed: boolean;
  readonly reason: string;
}

export type Authorize = (query: AuthorizationQuery) => AuthorizationResult;

/** Budget steps per authorization check. Searching a user's roles is slower than other calls. */
const checkSteps = 100;

type ResourceQuery = Exclude<AuthorizationQuery["of"], { path: string }>;
type ServiceAccount = AuthorizationQuery["serviceAccount"];

/** One step in building an authorization check. Values are compared by identity. */
abstract class Step extends OpaqueValue {
  equals(other: OpaqueValue): boolean {
    return other === this;
  }
}

/** The value of the `authorizer` variable. */
export class Authorizer extends Step {
  readonly typeName = "kubernetes.authorization.Authorizer";
  readonly authorize: Authorize;
  readonly serviceAccount: ServiceAccount | undefined;
  constructor(authorize: Authorize, serviceAccount?: ServiceAccount) {
    super();
    this.authorize = authorize;
    this.serviceAccount = serviceAccount;
  }
}

class GroupCheck extends Step {
  readonly typeName = "kubernetes.authorization.GroupCheck";
  readonly authorizer: Authorizer;
  readonly group: string;
  constructor(authorizer: Authorizer, group: string) {
    super();
    this.authorizer = authorizer;
    this.group = group;
  }
}

/** Also the type of the `authorizer.requestResource` variable. */
export class ResourceCheck extends Step {
  readonly typeName = "kubernetes.authorization.ResourceCheck";
  readonly authorizer: Authorizer;
  readonly of: ResourceQuery;
  constructor(authorizer: Authorizer, of: ResourceQuery) {
    super();
    this.authorizer = authorizer;
    this.of = of;
  }
  with(of: Partial<ResourceQuery>): ResourceCheck {
    return new ResourceCheck(this.authorizer, { ...this.of, ...of });
  }
}

class PathCheck extends Step {
  readonly typeName = "kubernetes.authorization.PathCheck";
  readonly authorizer: Authorizer;
  readonly of: { readonly path: string };
  constructor(authorizer: Authorizer, path: string) {
    super();
    this.authorizer = authorizer;
    this.of = { path };
  }
}

class Decision extends Step {
  readonly typeName = "kubernetes.authorization.Decision";
  readonly result: AuthorizationResult;
  constructor(result: AuthorizationResult) {
    super();
    this.result = result;
  }
}

function notEmpty(value: string, what: string): string {
  if (value.trim() === "") throw new EvaluationError(`${what} must not be empty`);
  return value;
}

function serviceAccount({ authorize }: Authorizer, namespace: string, name: string): Authorizer {
  if (checkDns1123Subdomain(name).length > 0) throw new EvaluationError("Invalid service account name");
  if (checkDns1123Label(namespace).length > 0) throw new EvaluationError("Invalid service account namespace");
  return new Authorizer(authorize, { namespace, name });
}

function check({ authorizer, of }: ResourceCheck | PathCheck, verb: string, budget: CostBudget): Decision {
  budget.spend(checkSteps);
  return new Decision(authorizer.authorize({ serviceAccount: authorizer.serviceAccount, verb, of }));
}

const types = "kubernetes.authorization";
const nothingMore = { subresource: "", namespace: "", name: "", fieldSelector: "" };

export const authorizerLibrary: readonly Overload[] = [
  memberOverload(`${types}.Authorizer.path(string): ${types}.PathCheck`, (authorizer: Authorizer, path: string) => {
    return new PathCheck(authorizer, notEmpty(path, "path"));
  }),
  memberOverload(`${types}.Authorizer.group(string): ${types}.GroupCheck`, (authorizer: Authorizer, group: string) => {
    return new GroupCheck(authorizer, group);
  }),
  memberOverload(`${types}.Authorizer.serviceAccount(string, string): ${types}.Authorizer`, serviceAccount),
  memberOverload(
    `${types}.GroupCheck.resource(string): ${types}.ResourceCheck`,
    ({ authorizer, group }: GroupCheck, resource: string) =>
      new ResourceCheck(authorizer, { ...nothingMore, group, resource: notEmpty(resource, "resource") }),
  ),
  ...(["subresource", "namespace", "name", "fieldSelector"] as const).map((part) =>
    memberOverload(
      `${types}.ResourceCheck.${part}(string): ${types}.ResourceCheck`,
      (resource: ResourceCheck, value: string) => resource.with({ [part]: value }),
    ),
  ),
  // RBAC rules do not depend on labels, so the selector does not change the result.
  memberOverload(
    `${types}.ResourceCheck.labelSelector(string): ${types}.ResourceCheck`,
    (resource: ResourceCheck) => resource,
  ),
  memberOverload(`${types}.ResourceCheck.check(string): ${types}.Decision`, check),
  memberOverload(`${types}.PathCheck.check(string): ${types}.Decision`, check),
  memberOverload(`${types}.Decision.allowed(): bool`, ({ result }: Decision) => result.allowed),
  memberOverload(`${types}.Decision.reason(): string`, ({ result }: Decision) => result.reason),
  memberOverload(`${types}.Decision.errored(): bool`, () => false),
  memberOverload(`${types}.Decision.error(): string`, () => ""),
];
