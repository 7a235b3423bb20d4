/** Calls a KMS plugin on its Unix socket. */
import type { World } from "#lib/base/index.ts";
import { callSocket } from "#lib/grpc/index.ts";
import type { KmsConfiguration } from "../configuration.ts";
import { kmsDecryptMethod, kmsEncryptMethod, kmsStatusMethod } from "./kms-api.ts";
import type { KmsService } from "./kms-transformer.ts";

export function kmsService(world: World, { socket: path, timeoutMs }: KmsConfiguration): KmsService {
  const target = { path, timeoutMs };
  return {
    status: () => callSocket(world, target, kmsStatusMethod, {}),
    encrypt: (plaintext) => callSocket(world, target, kmsEncryptMethod, { plaintext, uid: world.random.uuid() }),
    async decrypt(sealed) {
      const { plaintext } = await callSocket(world, target, kmsDecryptMethod, { ...sealed, uid: world.random.uuid() });
      return plaintext;
    },
  };
}
