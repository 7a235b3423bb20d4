/**
 * Decides whether a client may run a command in a container as another user
 * (docs/internals/security.md#running-a-command-as-another-user).
 */
import { badRequest, forbidden, isReason } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { type ResourceRequest, writeRequest } from "../request.ts";

/**
 * Allows only what the client could achieve anyway, by creating the same pod with that user.
 *
 * @param user `USER` or `USER:GROUP`, as names or IDs
 * @throws Forbidden if the client may not create pods, the pod forbids root, or admission would reject such a pod
 */
export async function authorizeRunAs(
  request: ResourceRequest,
  { pod, container, user }: { readonly pod: Pod; readonly container: string; readonly user: string },
): Promise<void> {
  const { parts, context, definition, info } = request;
  const { namespace, name } = info;
  const [, userPart, groupPart] = /^([\w.$-]{1,64})(?::([\w.$-]{1,64}))?$/.exec(user) ?? [];
  if (userPart === undefined) throw badRequest(`${JSON.stringify(user)} is not a user; write USER or USER:GROUP`);
  const refusal = (why: string) => forbidden({ group: "", resource: "pods" }, name, `cannot run as ${user}: ${why}`);

  const creation = { type: "resource", verb: "create", group: "", resource: "pods", namespace, name: "" } as const;
  if (!(await parts.authorizer.authorize(context.user, creation)).allowed)
    throw refusal("choosing a user needs the permission to create pods in the namespace");

  const { metadata, spec } = structuredClone(pod);
  const { containers, initContainers = [], ephemeralContainers = [], securityContext } = spec;
  const target = [...containers, ...initContainers, ...ephemeralContainers].find((each) => each.name === container)!;
  const runAsUser = idOf(userPart);
  if (runAsUser === 0 && (target.securityContext?.runAsNonRoot ?? securityContext?.runAsNonRoot))
    throw refusal("the container has runAsNonRoot; specify a numeric user other than 0");
  // Without a group, the user's primary group in the image is used, unless the pod sets one.
  const runAsGroup = groupPart === undefined ? undefined : idOf(groupPart);
  target.securityContext = { ...target.securityContext, runAsUser, ...(runAsGroup !== undefined && { runAsGroup }) };

  // A finished pod uses no compute quota.
  const object: Pod = { apiVersion: "v1", kind: "Pod", metadata, spec, status: { phase: "Succeeded" } };
  const admission = { ...writeRequest(request, true), subresource: "", warn: () => undefined, definition };
  await parts.admission
    .validate({ ...admission, operation: "CREATE", namespace, name, object, old: undefined })
    .catch((error: unknown) => {
      throw isReason(error, "Forbidden", "Invalid") ? refusal(`such a pod would be rejected: ${error.message}`) : error;
    });
}

/** The image decides which ID a name has, so a name counts as root. */
const idOf = (text: string): number => (/^\d{1,9}$/.test(text) ? Number(text) : 0);
