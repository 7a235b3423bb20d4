/** Images that exist only in the cluster. */
import { expect } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { mustRun } from "#scripts/run.ts";
import { testDirectory } from "../../support/test-directory.ts";
import { isSince, type Site, tinyImage, until } from "../site.ts";
import { createRobot } from "./credentials.ts";
import { defineFeature } from "./feature.ts";

/** Returns the path of a `docker save` archive of an image whose only file, /version, contains its name. */
export async function writeTinyImage(name: string): Promise<string> {
  const cwd = testDirectory();
  writeFileSync(join(cwd, "version"), `${name}\n`);
  await mustRun(["tar", "-cf", "layer.tar", "version"], { cwd });
  const rootfs = {
    type: "layers",
    diff_ids: [`sha256:${Bun.SHA256.hash(await Bun.file(join(cwd, "layer.tar")).bytes(), "hex")}`],
  };
  const config = { os: "linux", architecture: process.arch.replace("x64", "amd64"), config: {}, rootfs };
  const Config = `${Bun.SHA256.hash(JSON.stringify(config), "hex")}.json`;
  writeFileSync(join(cwd, Config), JSON.stringify(config));
  writeFileSync(join(cwd, "manifest.json"), JSON.stringify([{ Config, RepoTags: [name], Layers: ["layer.tar"] }]));
  await mustRun(["tar", "-cf", "image.tar", "manifest.json", Config, "layer.tar"], { cwd });
  return join(cwd, "image.tar");
}

async function expectImage(site: Site, image: string): Promise<void> {
  expect(await site.runPod("/busybox cat /version", { image })).toBe(`${image}\n`);
  expect(await site.agent("image list")).toContain(image.split(":")[0]!);
}

export const loadedImages = defineFeature({
  name: "a loaded image",
  storedIn: "backup",
  // Other features need the image, so it is loaded before all of them.
  create: (site) => site.runPod("true"),
  check: (site) => expectImage(site, tinyImage),
});

const pushedImage = "kubun.local/team/tool:1";
const pushedUrl = "docker://127.0.0.1:6443/team/tool:1";

const inspect = (site: Site, token: string, ...flags: readonly string[]) =>
  site.must(["skopeo", "inspect", "--tls-verify=false", `--creds=token:${token}`, "--raw", ...flags, pushedUrl]);

export const pushedImages = defineFeature({
  name: "a pushed image",
  since: "3dbbe6f3",
  storedIn: "backup",
  // skopeo does not see the fixtures' clock.
  isLarge: true,
  async create(site) {
    const token = await createRobot(site, "ci", "kubun:image-pusher");
    const archive = `docker-archive:${await writeTinyImage(pushedImage)}`;
    await site.must(["skopeo", "copy", "--dest-tls-verify=false", `--dest-creds=token:${token}`, archive, pushedUrl]);
    return { token, manifest: await inspect(site, token), config: await inspect(site, token, "--config") };
  },
  async check(site, { token, manifest, config }, source) {
    await expectImage(site, pushedImage);
    expect(await until("the registry has the image", () => inspect(site, token, "--config"))).toBe(config);
    // The earlier backups do not contain the manifest.
    if (source !== "backup" || isSince(site.old, "3df04795")) expect(await inspect(site, token)).toBe(manifest);
  },
});
