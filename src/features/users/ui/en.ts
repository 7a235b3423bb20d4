/** English texts for the users page. */
export const userEnglish = {
  users: "Users",
  userCredentials: "Credentials",
  addUserHint: "Add a person or a CI job:",
  credentialStates: { active: "Active", expired: "Expired", revoked: "Revoked", invalid: "CA replaced" },
  credentialExpires: "Expires",
  credentialLastUsed: "Last used",
  revoke: "Revoke",
  revokePrompt: (name: string) => `Revoke ${name}?`,
  revokeText:
    "All kubeconfigs, sessions and join tokens of this user stop working. If you are this user, you lose access.",
  userRevoked: (name: string) =>
    `${name} is revoked. ServiceAccount tokens and Secrets that the user obtained stay valid.`,
  unconfirmedNodes: "Nodes that apply it when they reconnect:",
  remainingCredentials: "Valid credentials that the user requested:",
  cleanupFailures: "The cleanup failed:",
  publicBindings: "Bindings that apply to everyone:",
  remainingBindings: "Bindings that still name the user:",
};

declare module "#dashboard/languages/index.ts" {
  interface Texts extends Readonly<typeof userEnglish> {}
}
