/** Builds and checks the data of a ServiceAccount token Secret. Pure. */
import { tokenKeyIdOf } from "#api/index.ts";
import type { Secret, ServiceAccount } from "#api/types/core.v1.ts";

const nameAnnotation = "kubernetes.io/service-account.name";
export const serviceAccountUidAnnotation = "kubernetes.io/service-account.uid";

export const serviceAccountNameOf = ({ metadata }: Secret): string => metadata.annotations?.[nameAnnotation] ?? "";

/** The current CA (PEM) and the `kid` of new tokens. Both change on CA rotation. */
export interface TokenSigningState {
  readonly rootCa: string;
  readonly tokenKeyId?: string | undefined;
}

/** Also compares the UID, because a token for a deleted account with the same name is invalid. */
export function isTokenSecretCurrent(secret: Secret, account: ServiceAccount, present: TokenSigningState): boolean {
  const { metadata, data = {} } = secret;
  const isForAccount = metadata.annotations?.[serviceAccountUidAnnotation] === account.metadata.uid;
  return (
    isForAccount && !!data["namespace"] && data["ca.crt"] === base64(present.rootCa) && hasCurrentToken(secret, present)
  );
}

/** Reports whether the Secret has a token signed with the current key, which does not need to be reissued. */
export function hasCurrentToken({ data = {} }: Secret, { tokenKeyId }: TokenSigningState): boolean {
  const token = data["token"];
  return !!token && (tokenKeyId === undefined || tokenKeyIdOf(atob(token)) === tokenKeyId);
}

export function populatedTokenSecret(secret: Secret, account: ServiceAccount, rootCa: string, token: string): Secret {
  const { metadata, data } = secret;
  return {
    ...secret,
    metadata: {
      ...metadata,
      annotations: { ...metadata.annotations, [serviceAccountUidAnnotation]: account.metadata.uid },
    },
    data: {
      ...data,
      "ca.crt": base64(rootCa),
      namespace: base64(metadata.namespace ?? ""),
      token: base64(token),
    },
  };
}

const base64 = (text: string): string => new TextEncoder().encode(text).toBase64();
