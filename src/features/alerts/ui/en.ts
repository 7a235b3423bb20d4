/** English texts for the alerts page. */
export const alertEnglish = {
  alerts: "Alerts",
  alertReceivers: "Receivers",
  noAlertReceivers: "Get notified in ntfy, Slack or Alertmanager when problems start and are resolved:",
  receiverStates: { True: "Works", False: "Fails", Unknown: "Not tried yet" },
  firingAlerts: "Open problems",
  lastMessage: "Last message",
  sendTest: "Send a test",
  sendTestPrompt: (name: string) => `Send a test message to ${name}?`,
  sendTestText: "The leader sends it exactly like a real alert.",
};

declare module "#dashboard/languages/index.ts" {
  interface Texts extends Readonly<typeof alertEnglish> {}
}
