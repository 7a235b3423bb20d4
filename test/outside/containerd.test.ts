/** Pulls generated images with kubun and with containerd, and compares the verdicts and the mounted files. */
import { expect, onTestFinished, test } from "bun:test";
import { chmodSync, chownSync, lstatSync, readdirSync, readFileSync, readlinkSync } from "node:fs";
import { join } from "node:path";
import { SeededRandom } from "#lab/sim/random.ts";
import { systemClock } from "#lib/base/io.ts";
import { getExtendedAttribute, unmountTree } from "#lib/linux/io.ts";
import { cri } from "#node/runtime/cri/api.ts";
import { CriConnection } from "#node/runtime/cri/connection.ts";
import { mustRun } from "#scripts/run.ts";
import { cachedTool } from "#scripts/tools.ts";
import { Containerd } from "../support/containerd.ts";
import { createTestImageService, fakeRegistry, newScratchDirectory, tarOf } from "../support/registry.ts";
import { firstSeed } from "../support/seed.ts";
import { cannotRun, noRoot, noTool } from "../support/skip.ts";
import { type Blob, generateImage } from "./generated-images.ts";

const imageCount = 200;

/** Leaves out the times of directories, because a missing parent gets the current time. */
function describeTree(root: string, path = ""): readonly string[] {
  const bytes = (each: string) => Buffer.from(root + each, "latin1");
  return readdirSync(bytes(path), "latin1")
    .sort()
    .flatMap((name) => {
      const file = bytes(`${path}/${name}`);
      const stats = lstatSync(file, { throwIfNoEntry: false });
      // overlayfs lists a whiteout that hides nothing.
      if (stats === undefined) return [];
      const line = `${JSON.stringify(`${path}/${name}`)} ${stats.mode.toString(8)} ${stats.uid}:${stats.gid}`;
      if (stats.isDirectory()) return [line, ...describeTree(root, `${path}/${name}`)];
      if (stats.isSymbolicLink()) return `${line} ${readlinkSync(file, "hex")}`;
      const note = getExtendedAttribute(file, "user.note")?.toHex();
      return `${line} ${stats.mtimeMs} ${stats.nlink} ${note} ${stats.isFile() ? Bun.hash(readFileSync(file)) : stats.rdev}`;
    });
}

test.skipIf(cannotRun(noRoot, noTool("containerd")))(
  `${imageCount} generated images agree with containerd`,
  async () => {
    await using containerd = await Containerd.start(cachedTool("containerd")!, "kubun.test/empty:1", tarOf("touch a"));
    const connection = new CriConnection(systemClock, containerd.socketPath);
    onTestFinished(() => connection.close());
    const content = new Map<string, Blob>();
    using registry = fakeRegistry(content);
    const directory = newScratchDirectory();
    const service = createTestImageService(directory);

    async function filesInContainerd(image: string) {
      const target = newScratchDirectory();
      // containerd 1.6 unpacks some indexes, and then fails to add up the sizes of manifests that it has not fetched.
      const isUnpacked = (error: Error) => error.message.includes("get image compressed resource size");
      if (!(await connection.call(cri.pullImage, { image: { image } }).catch(isUnpacked))) return "refused";
      await containerd.ctr("images", "mount", image, target);
      const files = describeTree(target);
      await containerd.ctr("images", "unmount", "--rm", target);
      return files;
    }

    async function filesInKubun(image: string) {
      if (!(await service.pull(image, {}).catch(() => false))) return "refused";
      const { layers, directories = [] } = service.find(image)!;
      const lower = [...new Set(layers.toReversed())].map((number) => join(directory, "layers", `${number}`));
      const target = newScratchDirectory();
      const options = `lowerdir=${lower.join(":")},upperdir=${newScratchDirectory()},workdir=${newScratchDirectory()}`;
      await mustRun(["mount", "-t", "overlay", "-o", options, "overlay", target]);
      for (const { path, mode, uid, gid } of directories) {
        chownSync(target + path, uid, gid);
        chmodSync(target + path, mode);
      }
      const files = describeTree(target);
      await unmountTree(target);
      return files;
    }

    const random = new SeededRandom(firstSeed);
    const differences: object[] = [];
    let refused = 0;
    for (let number = 0; number < imageCount && differences.length < 5; number++) {
      generateImage(random, `x${number}`, content);
      const image = `${registry.host}/x${number}:1`;
      const [theirs, ours] = await Promise.all([filesInContainerd(image), filesInKubun(image)]);
      if (theirs === "refused") refused++;
      const only = (a: typeof ours, b: typeof ours) => [a].flat().filter((line) => ![b].flat().includes(line));
      if (!Bun.deepEquals(theirs, ours))
        differences.push({ number, theirs: only(theirs, ours), ours: only(ours, theirs) });
    }
    expect(differences).toEqual([]);
    expect(refused).toBeWithin(1, imageCount / 3);
  },
);
