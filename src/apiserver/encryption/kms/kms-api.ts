/** The gRPC API of KMS plugins (k8s.io/kms, v2), and upstream's storage format for values encrypted with them. */
import { bytes, type ClientMethod, int, list, message, type MessageOf, string } from "#lib/grpc/index.ts";

const service = "/v2.KeyManagementService";

/** Maps are lists of entries on the wire. */
const KmsAnnotation = message({ key: string(1), value: bytes(2) });
export type KmsAnnotation = MessageOf<typeof KmsAnnotation>;

const StatusRequest = message({});
const StatusResponse = message({ version: string(1), healthz: string(2), keyId: string(3) });
export type KmsStatus = MessageOf<typeof StatusResponse>;

export const kmsStatusMethod: ClientMethod<MessageOf<typeof StatusRequest>, KmsStatus> = {
  path: `${service}/Status`,
  request: StatusRequest,
  response: StatusResponse,
};

const DecryptRequest = message({
  ciphertext: bytes(1),
  uid: string(2),
  keyId: string(3),
  annotations: list(4, () => KmsAnnotation),
});
const DecryptResponse = message({ plaintext: bytes(1) });

export const kmsDecryptMethod: ClientMethod<MessageOf<typeof DecryptRequest>, MessageOf<typeof DecryptResponse>> = {
  path: `${service}/Decrypt`,
  request: DecryptRequest,
  response: DecryptResponse,
};

const EncryptRequest = message({ plaintext: bytes(1), uid: string(2) });
const EncryptResponse = message({ ciphertext: bytes(1), keyId: string(2), annotations: list(3, () => KmsAnnotation) });

export const kmsEncryptMethod: ClientMethod<MessageOf<typeof EncryptRequest>, MessageOf<typeof EncryptResponse>> = {
  path: `${service}/Encrypt`,
  request: EncryptRequest,
  response: EncryptResponse,
};

export const EncryptedObject = message({
  encryptedData: bytes(1),
  keyId: string(2),
  encryptedDekSource: bytes(3),
  annotations: list(4, () => KmsAnnotation),
  /** See `dekSourceTypes`. */
  encryptedDekSourceType: int(5),
});
export type EncryptedObject = MessageOf<typeof EncryptedObject>;

/** What the plugin decrypts: the key itself, or a seed from which many keys are derived. */
export const dekSourceTypes = { key: 0, seed: 1 } as const;
