/**
 * Populates `kubernetes.io/service-account-token` Secrets with a token for the named ServiceAccount, for clients that
 * cannot use TokenRequest. The token is bound to the Secret, so deleting the Secret revokes it. The controller never
 * creates these Secrets itself.
 *
 * @see k8s.io/kubernetes/pkg/controller/serviceaccount
 */
import { keyOf } from "#api/index.ts";
import type { TokenRequest } from "#api/types/authentication.v1.ts";
import type { Secret, ServiceAccount } from "#api/types/core.v1.ts";
import { resourceReferences } from "#api/client/index.ts";
import {
  watch,
  type ControllerContext,
  type ControllerDescriptor,
  type ControllerImplementation,
} from "../controller.ts";
import { deleteObject, undefinedIfNotFound, ignoreConflictOrNotFound } from "../shared/writes.ts";
import {
  serviceAccountNameOf,
  populatedTokenSecret,
  hasCurrentToken,
  isTokenSecretCurrent,
  serviceAccountUidAnnotation,
} from "./plan.ts";

const { secrets: secretResource, serviceAccounts: accountResource } = resourceReferences;

export const serviceAccountTokensController: ControllerDescriptor = {
  name: "service-account-token-controller",
  concurrency: 2,
  permissions: [
    { apiGroups: [""], resources: ["secrets"], verbs: ["delete", "get", "list", "update", "watch"] },
    { apiGroups: [""], resources: ["serviceaccounts"], verbs: ["get"] },
    { apiGroups: [""], resources: ["serviceaccounts/token"], verbs: ["create"] },
  ],
  setUp,
};

/** The longest lifetime that the API allows. In practice the token is valid until its Secret is deleted. */
const expirationSeconds = 2 ** 32;

function setUp({ client, informers, options }: ControllerContext): ControllerImplementation {
  const secrets = informers.informer(secretResource, { fieldSelector: "type=kubernetes.io/service-account-token" });
  const accounts = informers.informer(accountResource);

  async function reconcile(key: string): Promise<void> {
    const secret = secrets.get(key);
    if (secret === undefined || secret.metadata.deletionTimestamp) return;
    const target = { namespace: secret.metadata.namespace, name: serviceAccountNameOf(secret) };
    // Confirm with the API server, so that a stale informer cannot cause the Secret to be deleted.
    const account =
      accounts.get(`${target.namespace}/${target.name}`) ??
      (await undefinedIfNotFound(client.get(accountResource, target)));
    if (account === undefined) await deleteObject(client, secretResource, secret);
    else if (!isTokenSecretCurrent(secret, account, options)) await ignoreConflictOrNotFound(fill(secret, account));
  }

  async function fill(secret: Secret, account: ServiceAccount): Promise<Secret> {
    const isForAccount = secret.metadata.annotations?.[serviceAccountUidAnnotation] === account.metadata.uid;
    const token =
      isForAccount && hasCurrentToken(secret, options) ? atob(secret.data!["token"]!) : await tokenFor(secret, account);
    return client.update(secretResource, populatedTokenSecret(secret, account, options.rootCa, token));
  }

  async function tokenFor({ metadata }: Secret, account: ServiceAccount): Promise<string> {
    const { name = "", namespace = "" } = account.metadata;
    const boundObjectRef = { apiVersion: "v1", kind: "Secret", name: metadata.name, uid: metadata.uid };
    const request = { spec: { audiences: [], expirationSeconds, boundObjectRef } };
    const answer = await client.createSubresource<TokenRequest>(accountResource, { name, namespace }, "token", request);
    return answer.status?.token ?? "";
  }

  const secretsOf = ({ metadata }: ServiceAccount) =>
    [...secrets.list()]
      .filter(
        (secret) => secret.metadata.namespace === metadata.namespace && serviceAccountNameOf(secret) === metadata.name,
      )
      .map(keyOf);
  return { watches: [watch(secrets, (secret) => [keyOf(secret)]), watch(accounts, secretsOf)], reconcile };
}
