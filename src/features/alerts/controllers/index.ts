export type { PostAlert } from "./channel.ts";
export { type SentAlerts, startLeaderlessAlertSender, startLeaderAlertSender } from "./senders.ts";
