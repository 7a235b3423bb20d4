/** Timeouts and size limits for consensus. Time is measured in ticks. */
export const tickMs = 100;
/** Gives an election timeout of one to two seconds. */
export const electionTicks = 10;
export const heartbeatTicks = 1;
/**
 * How long a voter that may have lost acknowledged writes waits to hear from all other voters. Longer than the spread
 * in boot times of similar machines.
 */
export const recoveryTicks = 100;
/** How long a proposal or read waits for a leader or quorum. */
export const requestTimeoutTicks = 70;
/** An unanswered request to the leader is resent after this long. */
export const resendTicks = 10;
/** How long entries before a snapshot stay in memory for slightly lagging members. */
export const entryRetentionTicks = 600;
/** How long shutdown waits for a leadership transfer. */
export const transferTimeoutMs = 1_500;
/** Delay between attempts to allocate space on a full disk. */
export const diskFullRetryMs = 1_000;
/** Delay before filling the disk reserve, and between attempts. */
export const spaceReserveRefillMs = 5_000;
/** Approximate maximum size of the entries in one log frame. */
export const frameSizeMaxBytes = 8 * 1024 * 1024;
/** Approximate maximum size of the entries in one message. */
export const messageSizeMaxBytes = 1024 * 1024;
