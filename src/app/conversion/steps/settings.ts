/** The settings that `agent install` of format 1 has saved in `/etc/kubun/config.yaml`. */

const names: ReadonlyMap<string, string> = new Map([
  ["historyAge", "historyRetention"],
  ["podLogs", "podLogsDir"],
  ["replaceAfter", "replaceVoterAfter"],
  ["snapshotKeep", "snapshotRetention"],
  ["storeSize", "storeQuota"],
  ["votersMax", "maxVoters"],
]);

/** Edits the text, so that a user's comments stay. */
export const convertSettings = (yaml: string): string => yaml.replace(/^\w+(?= *:)/gm, (key) => names.get(key) ?? key);
