/** Builds and checks the data of a ServiceAccount token Secret. Pure. */
import { tokenKeyIdOf } from "#api/index.ts";
import type { Secret, ServiceAccount } from "#api/types/core.v1.ts";

const nameAnnotation = "kubernetes.io/service-account.name";
export const uidAnnotation = "kubernetes.io/service-account.uid";

export const accountOf = ({ metadata }: Secret): string => metadata.annotations?.[nameAnnotation] ?? "";

/** The current CA (PEM) and the `kid` of new tokens. Both change on CA rotation. */
export interface Present {
  readonly rootCa: string;
  readonly tokenKeyId?: string | undefined;
}

/** Also compares the UID, because a token for a deleted account with the same name is invalid. */
export function isComplete(secret: Secret, account: ServiceAccount, present: Present): boolean {
  const { metadata, data = {} } = secret;
  const isForAccount = metadata.annotations?.[uidAnnotation] === account.metadata.uid;
  return isForAccount && !!data["namespace"] && data["ca.crt"] === base64(present.rootCa) && hasToken(secret, present);
}

/** Reports whether the Secret has a token signed with the current key, which does not need to be reissued. */
export function hasToken({ data = {} }: Secret, { tokenKeyId }: Present): boolean {
  const token = data["token"];
  return !!token && (tokenKeyId === undefined || tokenKeyIdOf(atob(token)) === tokenKeyId);
}

export function filledSecret(secret: Secret, account: ServiceAccount, rootCa: string, token: string): Secret {
  const { metadata, data } = secret;
  return {
    ...secret,
    metadata: { ...metadata, annotations: { ...metadata.annotations, [uidAnnotation]: account.metadata.uid! } },
    data: {
      ...data,
      "ca.crt": base64(rootCa),
      namespace: base64(metadata.namespace ?? ""),
      token: base64(token),
    },
  };
}

const base64 = (text: string): string => new TextEncoder().encode(text).toBase64();
