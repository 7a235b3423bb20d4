/**
 * Handles the `Impersonate-*` headers (`kubectl --as`), which let an authorized user act as another user. Each
 * header line holds exactly one value, which may contain commas.
 *
 * @see k8s.io/apiserver/pkg/endpoints/filters/impersonation
 */
import { badRequest } from "#api/index.ts";
import { serviceAccountGroups } from "#api/kubun/index.ts";
import { decodeHeaderText, headerValues } from "#lib/http/index.ts";
import { accessDeniedError, type Attributes } from "../authz/attributes.ts";
import { type Authorizer } from "../authz/authorizer.ts";
import { anonymousUser } from "../context.ts";
import type { UserInfo } from "../types.ts";

/** Returns `user` if there are no impersonation headers. Throws Forbidden if the user may not impersonate. */
export function impersonate(headers: Headers, user: UserInfo, authorizer: Authorizer): UserInfo | Promise<UserInfo> {
  const wanted = readWanted(headers);
  return wanted === undefined ? user : become(wanted, user, authorizer);
}

/** Returns the permissions that the impersonation headers need. */
export function impersonationAttributes(headers: Headers): readonly Attributes[] {
  const wanted = readWanted(headers);
  return wanted === undefined ? [] : permissionsFor(wanted);
}

async function become(wanted: Wanted, user: UserInfo, authorizer: Authorizer): Promise<UserInfo> {
  for (const attributes of permissionsFor(wanted)) {
    const { allowed, reason } = await authorizer.authorize(user, attributes);
    if (!allowed) throw accessDeniedError(user, attributes, reason);
  }
  const { username, uid, extra } = wanted;
  return {
    username,
    groups: allGroups(wanted),
    ...(uid === "" ? {} : { uid }),
    ...(extra.length === 0 ? {} : { extra: Object.fromEntries(extra) }),
  };
}

interface Wanted {
  readonly username: string;
  readonly uid: string;
  readonly groups: readonly string[];
  readonly extra: readonly (readonly [key: string, values: readonly string[]])[];
}

const extraPrefix = "impersonate-extra-";

function readWanted(headers: Headers): Wanted | undefined {
  const valuesOf = (name: string) => headerValues(headers, name).map(decodeHeaderText);
  const [username = ""] = valuesOf("impersonate-user");
  const [uid = ""] = valuesOf("impersonate-uid");
  const groups = valuesOf("impersonate-group");
  const extra: [string, string[]][] = [];
  headers.forEach((_, name) => {
    if (name.startsWith(extraPrefix)) extra.push([decodeKey(name.slice(extraPrefix.length)), valuesOf(name)]);
  });
  if (username !== "") return { username, uid, groups, extra };
  if (uid !== "" || groups.length > 0 || extra.length > 0) {
    throw badRequest("requested impersonation of a uid, groups or extra fields without a user name");
  }
  return undefined;
}

/** Clients percent-encode characters of a key that a header name cannot have. */
function decodeKey(name: string): string {
  try {
    return decodeURIComponent(name);
  } catch {
    throw badRequest(`impersonation of the extra field ${JSON.stringify(name)}: the name is not escaped well`);
  }
}

function permissionsFor({ username, uid, groups, extra }: Wanted): readonly Attributes[] {
  const impersonate = (group: string, resource: string, name: string, namespace = ""): Attributes => {
    return { type: "resource", verb: "impersonate", group, resource, namespace, name };
  };
  const account = serviceAccount(username);
  return [
    account ? impersonate("", "serviceaccounts", account.name, account.namespace) : impersonate("", "users", username),
    ...groups.map((name) => impersonate("", "groups", name)),
    ...(uid === "" ? [] : [impersonate("authentication.k8s.io", "uids", uid)]),
    ...extra.flatMap(([key, values]) =>
      values.map((value) => impersonate("authentication.k8s.io", `userextras/${key}`, value)),
    ),
  ];
}

/** Adds `system:authenticated`, and the groups of service accounts when no groups are given. */
function allGroups({ username, groups }: Wanted): readonly string[] {
  if (username === anonymousUser.username) return [...new Set([...groups, ...anonymousUser.groups])];
  const account = groups.length === 0 ? serviceAccount(username) : undefined;
  const own = account ? serviceAccountGroups(account.namespace) : groups;
  const isComplete = own.includes("system:authenticated") || own.includes("system:unauthenticated");
  return isComplete ? own : [...own, "system:authenticated"];
}

function serviceAccount(username: string): { readonly namespace: string; readonly name: string } | undefined {
  const [, namespace, name] = /^system:serviceaccount:([^:]+):([^:]+)$/.exec(username) ?? [];
  return namespace === undefined || name === undefined ? undefined : { namespace, name };
}
