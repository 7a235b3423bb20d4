/** Calls a KMS plugin on its Unix socket. */
import type { World } from "#lib/base/index.ts";
import { callUnixGrpc } from "#lib/grpc/index.ts";
import type { KmsConfiguration } from "../configuration.ts";
import { kmsDecryptMethod, kmsEncryptMethod, kmsStatusMethod } from "./kms-api.ts";
import type { KmsService } from "./kms-transformer.ts";

export function kmsService(world: World, { socket: path, timeoutMs }: KmsConfiguration): KmsService {
  const target = { path, timeoutMs };
  return {
    status: () => callUnixGrpc(world, target, kmsStatusMethod, {}),
    encrypt: (plaintext) => callUnixGrpc(world, target, kmsEncryptMethod, { plaintext, uid: world.random.uuid() }),
    async decrypt(sealed) {
      const { plaintext } = await callUnixGrpc(world, target, kmsDecryptMethod, {
        ...sealed,
        uid: world.random.uuid(),
      });
      return plaintext;
    },
  };
}
