export { assert, AssertionError, unreachable } from "./assert.ts";
export type { Diagnosis } from "./diagnosis.ts";
export { errorMessage, errorMessageWithCauses } from "./error-message.ts";
export { mulberry32 } from "./fake-world.ts";
export {
  checkFormat,
  clusterFormat,
  clusterFormats,
  formatVersions,
  type FormatTable,
  type FormatVersions,
  hasClusterFormat,
  UnreadableFormatError,
  useClusterFormat,
} from "./formats.ts";
export { quietWorld } from "./quiet-world.ts";
export { randomId } from "./random-id.ts";
export { timerMsMax } from "./world.ts";
export type { Cancel, Clock, LogFields, Logger, Random, World } from "./world.ts";
export { firstIndexByElement, duplicateChecker } from "./collections/duplicates.ts";
export { lookupTable } from "./collections/lookup-table.ts";
export { mapValues } from "./collections/map-values.ts";
export { freezeShared, markShared, type DeepReadonly } from "./collections/readonly.ts";
export { CompactHashMap } from "./collections/table.ts";
export { ApplyLoop } from "./concurrency/apply-loop.ts";
export { type Backoff, backoffMs, exactBackoffMs, pollDelayMs } from "./concurrency/backoff.ts";
export type { RunSupervised, Stoppable } from "./concurrency/run-supervised.ts";
export { KeyedLock } from "./concurrency/keyed-lock.ts";
export { repeat } from "./concurrency/repeat.ts";
export { FairSemaphore } from "./concurrency/fair-semaphore.ts";
export { SharedCalls } from "./concurrency/shared-calls.ts";
export { shellQuote, shellQuoteIfNeeded } from "./shell-word.ts";
export { sleep, untilAborted, raceTimeout } from "./concurrency/sleep.ts";
export { formatBinaryBytes, formatBytes } from "./encoding/byte-size.ts";
export { isBase64 } from "./encoding/base64.ts";
export { concatBytes, withHeader } from "./encoding/bytes.ts";
export { crc32 } from "./encoding/crc32.ts";
export { digestOf } from "./encoding/digest.ts";
export { displayName, oneLine, quotedLine, shortLine } from "./encoding/one-line.ts";
export { escapeControls } from "./encoding/escape-controls.ts";
export {
  compareNumbers,
  type Int64,
  isNumeric,
  jsonInteger,
  jsonNumber,
  parseJson,
  readJson,
} from "./encoding/int64.ts";
export {
  cloneJson,
  equalJson,
  getKey,
  isJsonObject,
  jsonLength,
  type JsonObject,
  replaceJsonMembers,
  setKey,
} from "./encoding/json.ts";
export { fnv1aOfCodeUnits } from "./encoding/fnv.ts";
export { linesOf } from "./encoding/lines.ts";
export { parseEnvLines } from "./encoding/env-lines.ts";
export { decodeText, lineAt, TextError, withoutByteOrderMark } from "./encoding/user-text.ts";
export { unverifiedClaims } from "./encoding/unverified-claims.ts";
export { ConnectionLimiter, ConnectionsByAddress, type ConnectionUsage } from "./limits/connections.ts";
export { compare } from "./compare.ts";
export { PerClientCounter, SharedSlots } from "./limits/counts.ts";
export { fairOrder, fairShare } from "./limits/fair-share.ts";
export { heaviestClient, clientSubnetOf } from "./limits/largest-client.ts";
export { type CredentialState, OpenStreams, type StreamCredential } from "./limits/open-streams.ts";
export { TokenBucket, type Rate } from "./limits/token-bucket.ts";
export {
  type ByteReader,
  type ByteStream,
  closeStream,
  createByteReader,
  joinStreams,
  streamFromChunks,
  streamPair,
} from "./net/byte-stream.ts";
export { internetChecksum } from "./net/checksum.ts";
export * from "./net/egress.ts";
export * from "./net/ip.ts";
export * from "./net/rate-limit.ts";
export { readText } from "./net/read-text.ts";
export { canonicalDomain, parseResolvConf } from "./net/resolv-conf.ts";
export { tlsCiphers } from "./net/tls-ciphers.ts";
export { DiskShortageError, isDiskGuardRefusal } from "./os/disk-full.ts";
export type { DiskGuard, DiskReserve } from "./os/disk-reserve.ts";
export { isWithin } from "./os/paths.ts";
export * from "./os/process-usage.ts";
export { coalescedDelayMs, untilNextPeriodMs } from "./time/alignment.ts";
export { watchClockJumps, isFutureTimestamp } from "./time/clock-steps.ts";
export { Retention } from "./time/retention.ts";
export {
  durationUnits,
  formatDuration,
  formatDurationNanos,
  parseDuration,
  parseDurationNanos,
} from "./time/duration.ts";
export { dueAtMs, overdueAtMs, applyRetentionPolicy } from "./time/schedule.ts";
