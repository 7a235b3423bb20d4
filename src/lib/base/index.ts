export { ApplyLoop } from "./apply-loop.ts";
export { assert, AssertionError, unreachable } from "./assert.ts";
export { type Backoff, backoffMs, exactBackoffMs, pollDelayMs } from "./backoff.ts";
export { formatBinaryBytes, formatBytes } from "./byte-size.ts";
export {
  type ByteReader,
  type ByteStream,
  closeStream,
  createByteReader,
  joinStreams,
  streamOf,
  streamPair,
} from "./byte-stream.ts";
export { concatBytes } from "./bytes.ts";
export { Counts } from "./counts.ts";
export { Connections, ConnectionsByAddress, type ConnectionUsage } from "./connections.ts";
export { crc32 } from "./crc32.ts";
export type { Diagnosis } from "./diagnosis.ts";
export { digestOf } from "./digest.ts";
export type { DiskReserve } from "./disk-reserve.ts";
export { durationUnits, formatDuration, formatDurationNanos, parseDuration, parseDurationNanos } from "./duration.ts";
export * from "./egress.ts";
export { errorMessage, errorMessageWithCauses } from "./error-message.ts";
export { escapeControls } from "./escape-controls.ts";
export { formatConflicts, formats, type FormatTable, UnreadableFormatError } from "./formats.ts";
export { compareNumbers, type Int64, isNumeric, jsonInteger, jsonNumber, parseJson, readJson } from "./int64.ts";
export * from "./ip.ts";
export {
  cloneJson,
  equalJson,
  getKey,
  isJsonObject,
  jsonLength,
  type JsonObject,
  replaceMembers,
  setKey,
} from "./json.ts";
export type { KeepRunning, Running } from "./keep-running.ts";
export { largestClient, networkOfClient } from "./largest-client.ts";
export { KeyedLock } from "./keyed-lock.ts";
export { linesOf } from "./lines.ts";
export { lookupTable } from "./lookup-table.ts";
export { mulberry32 } from "./fake-world.ts";
export { followClockSteps, isFromFuture } from "./clock-steps.ts";
export { Heap } from "./heap.ts";
export * from "./process-usage.ts";
export { freezeShared, shared, type DeepReadonly } from "./readonly.ts";
export { mapValues } from "./map-values.ts";
export { quietWorld } from "./quiet-world.ts";
export { repeat } from "./repeat.ts";
export { firstIndexes, repeatsIn } from "./repeats.ts";
export { canonicalDomain, parseResolvConf } from "./resolv-conf.ts";
export { dueAtMs, lateAtMs, retained } from "./schedule.ts";
export { Semaphore } from "./semaphore.ts";
export { sleep, untilAborted, within } from "./sleep.ts";
export { Table } from "./table.ts";
export { TokenBucket, type Rate } from "./token-bucket.ts";
export { tlsCiphers } from "./tls-ciphers.ts";
export { randomId } from "./random-id.ts";
export { timerMsMax } from "./world.ts";
export type { Cancel, Clock, LogFields, Logger, Random, World } from "./world.ts";
export { isWithin } from "./paths.ts";
export { type CredentialState, OpenStreams, type StreamCredential } from "./open-streams.ts";
export { unverifiedClaims } from "./unverified-claims.ts";
