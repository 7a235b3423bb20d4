import { isRegistryRateLimit } from "#lib/base/index.ts";
import type { RuntimeErrorType } from "./types.ts";

/** Go's network errors, and HTTP server errors. Each has a space, so no image name can match. */
const outages =
  /connection (refused|reset|timed out)|no such host|no route to host|network is unreachable|server misbehaving|failure in name resolution|i\/o timeout|handshake timeout|deadline exceeded|Timeout exceeded| 50[0234] [A-Z]/;
const refusals = /access denied|(denied|unauthorized): |: not found|manifest unknown| 4\d\d [A-Z]/;

/** Classifies a pull error of Docker or a CRI runtime. These daemons report the cause only as text. */
export const pullFailureTypeOf = (text: string): RuntimeErrorType =>
  isRegistryRateLimit(text) || (outages.test(text) && !refusals.test(text)) ? "RegistryUnavailable" : "ImagePullFailed";
