/** Applications of `agent deploy` and `agent compose`, with their routes, releases and variables. */
import { expect } from "bun:test";
import { X509Certificate } from "node:crypto";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { isSince, paths, type Site, until } from "../site.ts";
import { defineFeature } from "./feature.ts";

/** Waits until `host` serves `text` over HTTPS, with a certificate from the Ingress CA `ca`. */
async function untilServed(site: Site, host: string, ca: string, text: string): Promise<void> {
  const curl = [
    "curl",
    "-sS",
    "-m",
    "5",
    "--cacert",
    site.write(ca),
    "--resolve",
    `${host}:443:127.0.0.1`,
    `https://${host}/`,
  ];
  await until(`${host} serves ${text}`, async () => {
    expect(await site.must(curl)).toBe(`${text}\n`);
    return true;
  });
}

const ingressCa = (site: Site) => until("the Ingress CA exists", () => site.agent("certs ingress-ca"));
const publicKeyOf = (pem: string) => new X509Certificate(pem).publicKey.export({ type: "spki", format: "pem" });
const deployBlog = (site: Site, version: string) =>
  site.agent(`deploy blog --image server:1 --port 80 --volume /data --env VERSION=${version}`);
const inBlog = (site: Site, script: string) => site.exec("default", "deployment/blog", script);

export const deployments = defineFeature({
  name: "an application of agent deploy, with HTTPS",
  storedIn: "backup",
  isLarge: true,
  async create(site) {
    // On a busy machine, the first release mistakes a slow claim for a problem, and asks to be run again.
    await until("the blog is deployed", () => deployBlog(site, "one"));
    await inBlog(site, "echo post > /data/note");
    await deployBlog(site, "two");
    const ca = await ingressCa(site);
    await untilServed(site, "blog.localhost", ca, "two");
    return ca;
  },
  async check(site, ca) {
    await untilServed(site, "blog.localhost", ca, "two");
    // The CA may have a new certificate, with name constraints.
    expect(publicKeyOf(await ingressCa(site))).toBe(publicKeyOf(ca));
    expect(await inBlog(site, "cat /data/note")).toBe("post\n");
  },
  async use(site, ca) {
    await site.agent("rollout undo deployment/blog");
    await untilServed(site, "blog.localhost", ca, "one");
    await deployBlog(site, "three");
    await untilServed(site, "blog.localhost", ca, "three");
    expect(await inBlog(site, "cat /data/note")).toBe("post\n");
  },
});

export const publicHosts = defineFeature({
  name: "a host in a public domain, with a certificate from the Ingress CA",
  storedIn: "backup",
  isLarge: true,
  async create(site) {
    if (isSince(site.old, "6773f193")) await site.agent("annotate ingressclass kubun kubun.dev/ca-domains=example.com");
    const deploy = "deploy news --image server:1 --port 80 --host news.example.com --env VERSION=news";
    await until("the news are deployed", () => site.agent(deploy));
    const ca = await ingressCa(site);
    await untilServed(site, "news.example.com", ca, "news");
    return ca;
  },
  async check(site, ca) {
    for (const each of [ca, await ingressCa(site)]) await untilServed(site, "news.example.com", each, "news");
  },
});

const composeFile = join(paths.project, "compose.yaml");
const compose = (site: Site, line: string, ...rest: string[]) =>
  site.agent(`compose -f ${composeFile} ${line}`, ...rest);
const composeExec = (site: Site, service: string, script: string) =>
  until(`${service} runs ${script}`, () => compose(site, `exec -T ${service} sh -ec`, script));

function writeProject(version: string): void {
  mkdirSync(paths.project, { recursive: true });
  writeFileSync(
    composeFile,
    `name: shop
services:
  web:
    image: server:1
    restart: always
    environment: { VERSION: ${version} }
    depends_on: [store]
    x-kubun: { host: shop.localhost }
  store:
    image: server:1
    restart: always
    environment: { VERSION: store }
    volumes: ["named:/named", "./uploads:/uploads", "/anonymous"]
volumes:
  named:
`,
  );
}

/** `kept` are the mount paths whose files must exist. */
async function expectProject(site: Site, ca: string, version: string, kept: readonly string[]): Promise<void> {
  await untilServed(site, "shop.localhost", ca, version);
  expect(await composeExec(site, "web", "timeout 5 wget -qO- http://store/")).toBe("store\n");
  const notes = await composeExec(site, "store", `for path in ${kept.join(" ")}; do cat $path/note || :; done`);
  expect(notes).toBe(kept.map((path) => `${path}\n`).join(""));
  const services = (await compose(site, "ps --services")).trim().split("\n");
  expect(services.toSorted()).toEqual(["store", "web"]);
}

const mounts = ["/named", "/uploads", "/anonymous"];

export const composeProjects = defineFeature({
  name: "a Compose project",
  since: "3dbbe6f3",
  storedIn: "backup",
  isLarge: true,
  async create(site) {
    mkdirSync(join(paths.project, "uploads"), { recursive: true });
    for (const version of ["one", "two"]) {
      writeProject(version);
      await until("the project is up", () => compose(site, "up --wait"));
    }
    await composeExec(site, "store", `for path in ${mounts.join(" ")}; do echo $path > $path/note; done`);
    const ca = await ingressCa(site);
    await untilServed(site, "shop.localhost", ca, "two");
    // In the first commits, an anonymous volume lasts only as long as its pod.
    const hasAnonymousClaim = (await site.list("pvc -n shop")).length > 1;
    return { ca, kept: hasAnonymousClaim ? mounts : mounts.slice(0, -1) };
  },
  check: (site, { ca, kept }) => expectProject(site, ca, "two", kept),
  async use(site, { ca, kept }) {
    if (isSince(site.old, "3df04795")) {
      expect(await compose(site, "history")).toMatch(/^2 [^]*^1 |^1 [^]*^2 /m);
      await compose(site, "rollback 1 --yes");
      await expectProject(site, ca, "one", kept);
    }
    const claims = () => site.agent("get pvc -n shop -o name");
    const before = await claims();
    await compose(site, "up --wait");
    await expectProject(site, ca, "two", kept);
    await compose(site, "up --wait --force-recreate");
    await expectProject(site, ca, "two", kept);
    expect((await claims()).split("\n")).toEqual(expect.arrayContaining(before.split("\n")));
  },
});

export const storedVariables = defineFeature({
  name: "stored variables",
  since: "3df04795",
  storedIn: "snapshot",
  create: (site) => site.agent("compose -p wiki env set API_KEY=swordfish").then(() => {}),
  async check(site) {
    expect(await site.agent("compose -p wiki env list --show-values")).toMatch(/^API_KEY +swordfish/m);
  },
  async use(site) {
    const file = site.write("services: { wiki: { image: 'server:1', environment: { KEY: '${API_KEY}' } } }");
    await site.agent(`compose -p wiki -f ${file} up --wait`);
    expect(await site.agent(`compose -p wiki -f ${file} exec -T wiki sh -c`, "echo $KEY")).toBe("swordfish\n");
  },
});
