/** English texts for the alerts page. */
export const alertEnglish = {
  alerts: "Alerts",
  alertReceivers: "Receivers",
  noAlertReceivers: "Get notified in ntfy, Slack or Alertmanager when problems start and are resolved.",
  receiverStates: { True: "Works", False: "Fails", Unknown: "Not tried yet" },
  firingAlerts: "Current alerts",
  noFiringAlerts: "No alert is firing.",
  pastAlerts: "Sent in the last 7 days",
  alertSeverities: { warning: "Warning", critical: "Critical" },
  addReceiver: "Add a receiver",
  addReceiverText: "The URL is stored in a Secret. The cluster sends a test message.",
  detectFormat: "Detect from the URL",
  formatUnknown: "The type cannot be detected from this URL. Choose one.",
  minSeverity: "Minimum severity",
  heartbeat: "Heartbeat",
  heartbeatHint:
    "A heartbeat gets a request every minute instead of alerts, so that a monitor notices if the cluster dies.",
  lastMessage: "Last message",
  sendTest: "Send a test",
  sendTestPrompt: (name: string) => `Send a test message to ${name}?`,
  sendTestText: "The leader sends it exactly like a real alert.",
};

declare module "#dashboard/languages/index.ts" {
  interface Texts extends Readonly<typeof alertEnglish> {}
}
