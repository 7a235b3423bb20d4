export type { PostAlert } from "./channel.ts";
export { type SentAlerts, startLeaderlessSender, startLeaderSender } from "./senders.ts";
