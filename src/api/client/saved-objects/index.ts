/** The Secrets with the objects of a deleted namespace. Has its own entry file, so that other clients load no cipher. */
import { xsalsa20poly1305 } from "@noble/ciphers/salsa.js";
import { deflateSync, inflateSync } from "fflate";
import { type DeletedNamespace, type KubeObject, retentionNamespace } from "#api/index.ts";
import { parseJson, type Random } from "#lib/base/index.ts";
import { resourceReferences } from "../resources.ts";
import type { Client, ObjectName } from "../types.ts";

/** Rejects if a Secret is missing or was changed. */
export async function readSavedObjects(client: Client, record: DeletedNamespace): Promise<readonly KubeObject[]> {
  const decoder = new TextDecoder();
  let json = "";
  for (let part = 0; part < (record.status?.parts ?? 0); part++) {
    const { data } = await client.get(resourceReferences.secrets, secretOfPart(record, part));
    const { nonce = "", objects = "" } = data ?? {};
    const deflated = cipherOf(record, Uint8Array.fromBase64(nonce)).decrypt(Uint8Array.fromBase64(objects));
    json += decoder.decode(inflateSync(deflated), { stream: true });
  }
  return parseJson(json) as KubeObject[];
}

/** Returns the data of the Secret for one piece of the JSON text. */
export function sealPart(
  record: DeletedNamespace,
  piece: Uint8Array,
  random: Random,
): { nonce: string; objects: string } {
  const nonce = random.bytes(24);
  return {
    nonce: nonce.toBase64(),
    objects: cipherOf(record, nonce)
      .encrypt(deflateSync(piece, { level: 1 }))
      .toBase64(),
  };
}

export const newSealingKey = (random: Random): string => random.bytes(32).toBase64();

/** `part` counts from 0. */
export const secretOfPart = ({ metadata }: DeletedNamespace, part: number): ObjectName => ({
  namespace: retentionNamespace,
  name: `deleted-namespace-${metadata.name}-${part}`,
});

const cipherOf = ({ spec }: DeletedNamespace, nonce: Uint8Array) =>
  xsalsa20poly1305(Uint8Array.fromBase64(spec.key), nonce);
