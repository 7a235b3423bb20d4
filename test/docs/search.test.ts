/** The search must find the right page for the words that users actually type. */
import { expect, test } from "bun:test";
import { createSearch, type SearchSection } from "#scripts/docs/search.ts";
import { buildDocs } from "#scripts/docs/site.ts";

const { files } = await buildDocs();
const [, sections] = [...files].find(([path]) => path.startsWith("assets/parts-"))!;
const search = createSearch(JSON.parse(String(sections)) as SearchSection[]);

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
  ["single sign-on", "guides/authentication"],
  ["grafana", "guides/metrics"],
  ["migrate from k3s", "guides/from-kubernetes"],
  ["slack notifications", "guides/alerts"],
  ["downgrade", "guides/upgrade"],
  ["web ui", "guides/dashboard"],
  ["namespace stuck terminating", "guides/api-lockout"],
])('"%s" finds %s among the first three results', (query, page) => {
  const pages = search(query)
    .slice(0, 3)
    .map(({ address }) => address.split("#")[0]);
  expect(pages).toContain(`/docs/${page}/`);
});
