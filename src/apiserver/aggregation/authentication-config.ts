/**
 * Publishes the `kube-system/extension-apiserver-authentication` ConfigMap. It tells extension servers which CAs to
 * trust for clients, and for the front proxy (this server, which passes the user in headers). Each API server adds its
 * own entries. A server removes only CAs that were rotated out, because in an old cluster each server may have a
 * different CA.
 */
import type { KubeObject, ResourceDefinition } from "#api/index.ts";
import type { ConfigMap } from "#api/types/core.v1.ts";
import { type Cancel, repeat, type World } from "#lib/base/index.ts";
import type { CacheEntry } from "../cache/entry.ts";
import type { WatchCache } from "../cache/watch-cache.ts";
import { mutateCopy } from "../registry/copy.ts";
import { internalWriteRequest, type Registry } from "../registry/registry.ts";
import type { FrontProxy } from "../types.ts";
import { extraHeaderPrefix, groupHeader, uidHeader, userHeader } from "./headers.ts";

const authenticationConfigKey = { namespace: "kube-system", name: "extension-apiserver-authentication" };

type Data = NonNullable<ConfigMap["data"]>;

/** Returns `data` itself if nothing is missing. Pure. */
export function withAuthentication(data: Data, { clientCa, ca, name, replaced = [] }: FrontProxy): Data {
  const wanted: Data = {
    "client-ca-file": certificates(data["client-ca-file"], clientCa, replaced),
    "requestheader-client-ca-file": certificates(data["requestheader-client-ca-file"], ca, replaced),
    "requestheader-allowed-names": names(data["requestheader-allowed-names"], name),
    "requestheader-username-headers": names(data["requestheader-username-headers"], userHeader),
    "requestheader-uid-headers": names(data["requestheader-uid-headers"], uidHeader),
    "requestheader-group-headers": names(data["requestheader-group-headers"], groupHeader),
    "requestheader-extra-headers-prefix": names(data["requestheader-extra-headers-prefix"], extraHeaderPrefix),
  };
  return Object.entries(wanted).every(([key, value]) => data[key] === value) ? data : { ...data, ...wanted };
}

function certificates(present = "", own: string, replaced: readonly string[]): string {
  const kept = replaced.reduce((text, each) => text.replace(each, ""), present);
  const missing = certificatesOf(own).filter((each) => !kept.includes(each));
  if (missing.length === 0) return kept;
  return `${kept}${kept === "" || kept.endsWith("\n") ? "" : "\n"}${missing.join("\n")}\n`;
}

const certificatesOf = (pem: string): readonly string[] =>
  pem.match(/-----BEGIN [^-]+-----[^-]+-----END [^-]+-----/g) ?? [];

function names(present: string | undefined, own: string): string {
  const list = parseNames(present);
  return list.includes(own) ? present! : JSON.stringify([...list, own]);
}

/** Text that is not a JSON list counts as an empty list. */
function parseNames(text = "[]"): readonly string[] {
  try {
    const list: unknown = JSON.parse(text);
    return Array.isArray(list) ? list.filter((each) => typeof each === "string") : [];
  } catch {
    return [];
  }
}

const settleMs = 50;
const retryMs = 5_000;
/** Interval for checking whether `frontProxy` has changed since the last write. */
const checkMs = 10_000;

/** Writes missing entries now and whenever the ConfigMap or `frontProxy` changes. Returns a function that stops it. */
export function publishAuthenticationConfig(of: {
  readonly world: World;
  readonly cache: WatchCache;
  /** The ConfigMap resource. */
  readonly definition: ResourceDefinition;
  readonly registry: Registry;
  readonly frontProxy: FrontProxy;
}): () => void {
  const { world, cache, definition, registry, frontProxy } = of;
  let isOpen = true;
  let cancel: Cancel = () => {};
  let written = "";
  const wanted = (): string => JSON.stringify({ ...frontProxy, key: "" });
  const write = async () => {
    written = wanted();
    const request = internalWriteRequest(world.clock.now());
    const complete = (current: KubeObject): KubeObject => {
      const data = withAuthentication((current as ConfigMap).data ?? {}, frontProxy);
      return { ...current, data } as KubeObject;
    };
    if ((await registry.find(definition, authenticationConfigKey)) === undefined) {
      await registry.create(definition, complete({ metadata: { ...authenticationConfigKey } }), request);
    } else {
      await registry.update(definition, authenticationConfigKey, mutateCopy(complete), request);
    }
  };
  const writeIn = (ms: number) => {
    cancel();
    if (!isOpen) return;
    cancel = world.clock.after(ms, () => {
      write().catch((error: unknown) => {
        world.log.debug("failed to write the authentication configuration for extension servers", { error });
        writeIn(retryMs);
      });
    });
  };
  const onChange = ({ namespace, name }: CacheEntry) => {
    if (name === authenticationConfigKey.name && namespace === authenticationConfigKey.namespace) writeIn(settleMs);
  };
  cache.resource(definition).follow({ set: onChange, delete: onChange, clear: () => {} });
  writeIn(0);
  const cancelChecks = repeat(world.clock, checkMs, () => {
    if (wanted() !== written) writeIn(0);
  });
  return () => {
    isOpen = false;
    cancelChecks();
    cancel();
  };
}
