/** The search must find the right page for the words that users actually type. */
import { expect, test } from "bun:test";
import { createSearch, type SearchSection } from "#scripts/docs/search.ts";
import { buildDocs } from "#scripts/docs/site.ts";
import { questions } from "./questions.ts";

const { files } = await buildDocs();
const [, sections] = [...files].find(([path]) => path.startsWith("assets/parts-"))!;
const parsed = JSON.parse(String(sections)) as SearchSection[];
const search = createSearch(parsed);
const firstThree = (query: string) =>
  search(query)
    .slice(0, 3)
    .map(({ address }) => address.slice("/docs/".length));

test("at least 22 of 25 questions from users find their section among the first three results", () => {
  const addresses = new Set(parsed.map(({ address }) => address));
  expect(questions.flatMap(({ answers }) => answers).filter((each) => !addresses.has(`/docs/${each}`))).toEqual([]);
  const missed = questions
    .map(({ query, answers }) => ({ query, answers, found: firstThree(query) }))
    .filter(({ answers, found }) => !found.some((address) => answers.includes(address)));
  expect(questions.length - missed.length, JSON.stringify(missed, undefined, 2)).toBeGreaterThanOrEqual(22);
});

test.each([
  ["install three nodes", "getting-started/install/#install-three-nodes"],
  ["put a site behind a password", "guides/ingress/#put-a-site-behind-a-password"],
  ["password", "guides/ingress/#put-a-site-behind-a-password"],
  ["require a password", "guides/ingress/#put-a-site-behind-a-password"],
  ["reach a database from a laptop", "guides/databases/#connect-to-a-database-from-your-laptop"],
  ["dump a database in compose", "guides/databases/#dump-a-database"],
  ["the disk is full, how do I free space", "guides/node-pressure/#free-disk-space"],
  ["back up a cluster", "guides/backups/"],
])('"%s" finds the section %s among the first three results', (query, address) => {
  expect(firstThree(query)).toContain(address);
});

test("a result says which words matched, and whether all did", () => {
  expect(search("rebooting nodes")[0]).toMatchObject({ hasAllWords: true, words: expect.arrayContaining(["Reboot"]) });
  expect(search("reboot xylophone")[0]).toMatchObject({ hasAllWords: false });
  for (const query of ["", "how do I", "xylophone", "(["]) expect(search(query)).toEqual([]);
});

test.each([
  ["high availability", "guides/high-availability"],
  ["502 bad gateway", "guides/troubleshooting"],
  ["raspberry pi", "getting-started/requirements"],
  ["staging", "guides/continuous-deployment"],
  ["github actions", "guides/continuous-deployment"],
  ["cron job", "guides/compose"],
  ["add user", "guides/users"],
  ["bind mount", "guides/compose"],
  ["reverse proxy", "guides/ingress"],
  ["disaster recovery", "guides/backups"],
  ["ImagePullBackOff", "guides/troubleshooting"],
  ["CrashLoopBackOff", "guides/troubleshooting"],
  ["how much RAM", "getting-started/requirements"],
  ["ssl certificate", "guides/ingress"],
  ["lets encrypt", "guides/ingress"],
  ["docker compose", "guides/compose"],
  ["add a node", "guides/high-availability"],
  ["uninstall", "getting-started/install"],
  ["which ports to open in the firewall", "reference/ports"],
  ["private registry", "guides/images"],
  ["persistent storage", "guides/storage"],
  ["backup to s3", "guides/backups"],
  ["no space left on device", "guides/node-pressure"],
  ["pod stuck pending", "guides/troubleshooting"],
  ["metallb", "guides/services"],
  ["tailscale", "guides/pod-network"],
  ["nvidia gpu", "guides/devices"],
  ["single sign-on", "guides/users"],
  ["grafana", "guides/metrics"],
  ["migrate from k3s", "guides/from-kubernetes"],
  ["slack notifications", "guides/alerts"],
  ["downgrade", "guides/upgrade"],
  ["web ui", "guides/dashboard"],
  ["namespace stuck terminating", "guides/troubleshooting"],
])('"%s" finds %s among the first three results', (query, page) => {
  expect(firstThree(query).map((address) => address.split("#")[0])).toContain(`${page}/`);
});
