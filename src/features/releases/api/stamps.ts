import * as v from "valibot";
import type { KubeObject } from "#api/index.ts";
import { dictionary, tryDecodeJson } from "#lib/base/schema/index.ts";

/** Set by the API server on an application's stored variables and builds: `TIME USER` for each entry, as JSON. */
export const stampsAnnotation = "kubun.dev/set-by";

export const stampsOf = (object: KubeObject | undefined): Readonly<Record<string, string>> =>
  tryDecodeJson(dictionary(v.string()), object?.metadata.annotations?.[stampsAnnotation]) ?? {};
