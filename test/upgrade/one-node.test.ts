import { releasedCommits } from "#scripts/released-commits.ts";
import { describeUpgradeFrom } from "./scenario.ts";

for (const old of releasedCommits) describeUpgradeFrom(old, { servers: 1 });
