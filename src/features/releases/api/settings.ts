/** What an application keeps between releases, in one Secret. */
import { hmac } from "@noble/hashes/hmac.js";
import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex, randomBytes, utf8ToBytes } from "@noble/hashes/utils.js";
import { decodeSecretText, encodeSecretText } from "#api/application/index.ts";
import { resourceReferences, undefinedIfNotFound } from "#api/client/index.ts";
import { canonicalJson, type KubeObject } from "#api/index.ts";
import { equalJson } from "#lib/base/index.ts";
import type { ReleaseContext } from "./context.ts";
import { decodeManifests } from "./manifests.ts";

export interface ApplicationSettings {
  /** For `contentHashOf`. Until the first release stores a key, each read returns a new one. */
  readonly key: string;
  /** The protected Ingresses that were deleted. No release knows a protection that was added with kubectl. */
  readonly removedRoutes: readonly KubeObject[];
  /** For the tool that deploys the application. */
  readonly annotations: Readonly<Record<string, string>>;
  /** Undefined if nothing is stored. */
  readonly uid: string | undefined;
}

const { secrets } = resourceReferences;
const removedRoutesMax = 20;

/**
 * Names a Secret after its content, whatever the order of its keys. Viewers can read the name, so an unkeyed hash would
 * let them guess a password.
 */
export const contentHashOf = (key: string, content: unknown): string =>
  bytesToHex(hmac(sha256, utf8ToBytes(key), utf8ToBytes(canonicalJson(content)))).slice(0, 10);

export const settingsNameOf = ({ namespace, application }: ReleaseContext) => ({
  namespace,
  name: `${application}.settings`,
});

export async function readSettings(context: ReleaseContext): Promise<ApplicationSettings> {
  const secret = await undefinedIfNotFound(context.client.get(secrets, settingsNameOf(context)));
  return {
    key: decodeSecretText(secret?.data?.["key"]) || bytesToHex(randomBytes(32)),
    removedRoutes: decodeManifests(secret?.data?.["removedRoutes"]) ?? [],
    annotations: secret?.metadata.annotations ?? {},
    uid: secret?.metadata.uid,
  };
}

export async function writeSettings(
  context: ReleaseContext,
  stored: ApplicationSettings,
  changes: Partial<ApplicationSettings>,
): Promise<void> {
  const next = { ...stored, ...changes, annotations: { ...stored.annotations, ...changes.annotations } };
  if (stored.uid !== undefined && equalJson(next, stored)) return;
  const name = settingsNameOf(context);
  const removedRoutes = encodeSecretText(JSON.stringify(next.removedRoutes.slice(-removedRoutesMax)));
  const secret = {
    metadata: { ...name, annotations: next.annotations },
    data: { key: encodeSecretText(next.key), removedRoutes },
  };
  await (stored.uid === undefined
    ? context.client.create(secrets, secret)
    : context.client.patch(secrets, name, secret, { type: "merge" }));
}
