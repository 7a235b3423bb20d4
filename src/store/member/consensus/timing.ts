/** Times and sizes of the consensus. Its unit of time is a tick. */
export const tickMs = 100;
/** A follower misses its leader after one to two seconds. */
export const electionTicks = 10;
export const heartbeatTicks = 1;
/**
 * `recoveryTicks` says how long a voter whose disk may have lost confirmed writes waits for answers of all other
 * voters. It is longer than machines of one kind take to start one after the other.
 */
export const recoveryTicks = 100;
/** `requestTimeoutTicks` says how long a proposal or a read waits for a leader or a quorum. */
export const requestTimeoutTicks = 70;
/** A request to the leader that got no answer for this long is sent again. */
export const resendTicks = 10;
/** `oldEntriesTicks` says how long the entries before a snapshot stay in memory, for members that are a little behind. */
export const oldEntriesTicks = 600;
/** `transferTimeoutMs` says how long closing waits for a leadership transfer. */
export const transferTimeoutMs = 1_500;
/** `spaceRetryMs` is the pause between attempts to find space on a full disk. */
export const spaceRetryMs = 1_000;
/** Pause before the reserve of disk space is filled, and between attempts. */
export const reserveFillMs = 5_000;
/** `frameSizeMaxBytes` is the approximate limit of the bytes of entries in one frame of the log. */
export const frameSizeMaxBytes = 8 * 1024 * 1024;
/** `messageSizeMaxBytes` is the approximate limit of the bytes of entries in one message. */
export const messageSizeMaxBytes = 1024 * 1024;
