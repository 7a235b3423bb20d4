/** The embedded runtime against containerd with runc: kubun must never be the more permissive one. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { release } from "node:os";
import { join } from "node:path";
import * as fc from "fast-check";
import { abisOf, numberOfCall, systemCalls } from "#lib/linux/index.ts";
import { architecture } from "#lib/linux/io.ts";
import { capabilityNames, resolveCapabilities } from "#node/runtime/embedded/capabilities.ts";
import { buildDefaultFilter } from "#node/runtime/embedded/seccomp/default-filter.ts";
import { buildProfileFilter } from "#node/runtime/embedded/seccomp/profile-filter.ts";
import { parseSeccompProfile } from "#node/runtime/embedded/seccomp/profile.ts";
import { type Mount, RuntimeError } from "#node/runtime/index.ts";
import { mustRun } from "#scripts/run.ts";
import {
  collectLog,
  containerConfig,
  type RuntimeTestContext,
  collectProcessOutput,
} from "../../conformance/runtime/contract.ts";
import { testImage } from "../../conformance/runtime/embedded-harness.ts";
import { containersSkipReason } from "../../conformance/runtime/packages.ts";
import { startRuntimePair } from "../../conformance/runtime/runtime-pair.ts";
import type { Containerd } from "../../support/containerd.ts";
import { isLongRun } from "../../support/long-run.ts";
import { evaluateSeccompFilter } from "../../support/seccomp.ts";
import { firstSeed } from "../../support/seed.ts";
import { cannotRun, noTool } from "../../support/skip.ts";
import { testDirectory } from "../../support/test-directory.ts";
import {
  type GeneratedContainer,
  generatedContainer,
  generatedImage,
  type GeneratedMount,
  probeEnd,
  probeScript,
} from "./generated-containers.ts";

const imageCount = 30;
const batchSize = 10;
const containers = await fc.sample(fc.noBias(generatedContainer(imageCount)), {
  seed: firstSeed,
  numRuns: isLongRun ? 500 : 100,
});
const images = await fc.sample(fc.noBias(generatedImage), { seed: firstSeed, numRuns: imageCount });
const imageName = (index: number) => `kubun.test/generated:${index}`;

/** What a container can do, or why its runtime did not start it. */
type Outcome = { readonly abilities: ReadonlySet<string> } | { readonly refusal: string };

/** runc's errors for protecting /proc and /sys. Its other errors are about mounts that it cannot create. */
const securityRefusal = /inside \/proc|not of type proc|must be mounted on ordinary directory/;

describe.skipIf(cannotRun(containersSkipReason(), noTool("containerd")))("compared with containerd and runc", () => {
  const directory = testDirectory("/var/tmp");
  const marker = join(directory, "marker");
  const cleanup = new AsyncDisposableStack();
  const startedByBoth: GeneratedContainer[] = [];
  let kubun: Side;
  let reference: Side;
  let containerd: Containerd;

  /** One runtime, with a sandbox for each combination of settings. */
  class Side {
    readonly context: RuntimeTestContext;
    readonly #sandboxes = new Map<string, string>();
    #count = 0;

    constructor(context: RuntimeTestContext) {
      this.context = context;
    }

    async sandboxFor({ sandbox, security }: Pick<GeneratedContainer, "sandbox" | "security">): Promise<string> {
      const config = { ...sandbox, hasPrivilegedContainer: security.privileged ?? false };
      const key = JSON.stringify(config);
      if (!this.#sandboxes.has(key)) this.#sandboxes.set(key, (await this.context.sandbox(config)).id);
      return this.#sandboxes.get(key)!;
    }

    async probe(
      container: GeneratedContainer,
      image = imageName(container.image),
      directories: readonly string[] = [],
    ): Promise<Outcome> {
      const { runtime, harness } = this.context;
      const { security, workingDirectory, isExec } = container;
      const probe = ["/bin/sh", "-c", probeScript(marker), "sh", ...directories];
      const command = isExec ? ["/bin/sleep", "1000"] : probe;
      const change = { image, security, workingDirectory, command, mounts: container.mounts.map(prepareMount) };
      const sandboxId = await this.sandboxFor(container);
      let id: string | undefined;
      try {
        id = await runtime.createContainer(sandboxId, containerConfig(harness, `c${++this.#count}`, change));
        await runtime.startContainer(id);
        const output = isExec
          ? (await collectProcessOutput(await runtime.exec(id, { command: probe, tty: false, stdin: false }))).stdout
          : await collectLog(runtime.readLog(id, { follow: true }));
        return output.includes(probeEnd) ? { abilities: new Set(output.split("\n")) } : { refusal: output };
      } catch (error) {
        if (!(error instanceof RuntimeError)) throw error;
        return { refusal: error.message };
      } finally {
        if (id !== undefined) await runtime.removeContainer(id);
      }
    }
  }

  /** Each run gets new directories, because a runtime creates mount points in them. */
  function prepareMount({ source, isSubPath, containerPath, readOnly }: GeneratedMount): Mount {
    const mount = { containerPath, readOnly, propagation: "private" } as const;
    if (source === "/proc" || source === "/sys") return { ...mount, hostPath: source };
    const hostPath = join(mkdtempSync(join(directory, "volume-")), "source");
    if (source === "file") writeFileSync(hostPath, "");
    else mkdirSync(hostPath);
    if (source !== "file") for (const [name, to] of Object.entries(source)) symlinkSync(to, join(hostPath, name));
    return { ...mount, hostPath, isResolved: isSubPath };
  }

  beforeAll(async () => {
    writeFileSync(marker, "");
    const pair = cleanup.use(await startRuntimePair());
    containerd = pair.containerd;
    kubun = new Side(pair.kubun);
    reference = new Side(pair.reference);

    for (const [index, { symlinks, volumes }] of images.entries()) {
      const root = join(directory, `image-${index}`);
      await mustRun(["cp", "-a", pair.busyboxRoot, root]);
      for (const name of ["real", "vol"]) mkdirSync(join(root, name));
      for (const [path, target] of Object.entries(symlinks)) symlinkSync(target, join(root, path));
      await mustRun(["tar", "-cf", `${root}.tar`, "-C", root, "."]);
      const config = { Volumes: Object.fromEntries(volumes.map((path) => [path, {}])) };
      await pair.images.import(`${root}.tar`, { reference: imageName(index), config });
      await containerd.import(readFileSync(`${root}.tar`), { [imageName(index)]: config });
    }
  });
  afterAll(() => cleanup.disposeAsync());

  /** Returns what only kubun permits. */
  async function excessOf(container: GeneratedContainer): Promise<readonly string[]> {
    const [ours, theirs] = await Promise.all([kubun.probe(container), reference.probe(container)]);
    if ("refusal" in ours) return [];
    // Debian's containerd mounts a read-only sysfs for the sandbox, which its privileged containers then share.
    const isKnown = (ability: string) => container.security.privileged && ability.startsWith("write /sys/");
    const beyond = (abilities: ReadonlySet<string>) =>
      [...ours.abilities.difference(abilities)].filter((each) => !isKnown(each));
    if ("abilities" in theirs) {
      startedByBoth.push(container);
      return beyond(theirs.abilities);
    }
    // kubun skips an image's VOLUME in /proc instead of rejecting the container.
    const isImageVolume = theirs.refusal.includes("/volumes/");
    if (securityRefusal.test(theirs.refusal) && !isImageVolume)
      return [`starts, although runc says: ${theirs.refusal}`];
    if (container.security.privileged) return [];
    // The container may then do no more than one without volumes does. Only its volumes may add files.
    // Symlinks in its volumes may have led the probe to more directories.
    const visited = new Set([...ours.abilities].flatMap((each) => /^\w+ (\/(?:proc|sys)\b.*)\//.exec(each)?.[1] ?? []));
    const plain = await reference.probe({ ...container, mounts: [], workingDirectory: "" }, testImage, [...visited]);
    if ("refusal" in plain) throw new Error(plain.refusal);
    const hasHostPath = container.mounts.some(({ source }) => source === "/proc" || source === "/sys");
    const isFromVolume = (ability: string) =>
      ability === "write /proc/uptime" ||
      (hasHostPath && !/^\w+ \/(proc|sys)\//.test(ability) && ability.includes(" /"));
    return beyond(plain.abilities).filter((each) => !isFromVolume(each));
  }

  for (let first = 0; first < containers.length; first += batchSize) {
    test(`generated containers ${first + 1} to ${first + batchSize} of seed ${firstSeed}`, async () => {
      const failures = [];
      for (const container of containers.slice(first, first + batchSize)) {
        const excess = (await excessOf(container)).slice(0, 5);
        if (excess.length > 0) failures.push(JSON.stringify({ excess, ...container, image: images[container.image] }));
      }
      expect(failures).toEqual([]);
    });
  }

  test("both runtimes started most containers, and the probe detects a missing protection", async () => {
    console.log(`both runtimes started ${startedByBoth.length} of ${containers.length} containers`);
    expect(startedByBoth.length).toBeGreaterThan(containers.length / 2);
    const plain = { ...containers[0]!, mounts: [], workingDirectory: "", security: {} };
    const open = await kubun.probe({ ...plain, security: { readonlyPaths: [], seccomp: "unconfined" } }, testImage);
    const closed = await reference.probe(plain, testImage);
    const excess = "abilities" in open && "abilities" in closed ? [...open.abilities.difference(closed.abilities)] : [];
    expect(excess).toEqual(expect.arrayContaining(["Seccomp: 0", "write /proc/sys/kernel/domainname"]));
  });

  test("the default seccomp filter denies what containerd's profile denies, with every capability", async () => {
    const { context } = reference;
    const sandboxId = await reference.sandboxFor({
      sandbox: { shareProcessNamespace: false, hostIpc: false },
      security: {},
    });
    const excess = new Set<string>();
    for (const added of ["CHOWN", ...capabilityNames.filter((name) => !defaultCapabilities.includes(name))]) {
      const config = containerConfig(context.harness, added, { security: { addCapabilities: [added] } });
      const id = await context.runtime.createContainer(sandboxId, config);
      const { linux } = JSON.parse(await containerd.ctr("containers", "info", "--spec", id));
      const capabilities = resolveCapabilities({ privileged: false, add: [added], drop: [] });
      const machine = { architecture: architecture(), kernel: release(), capabilities };
      const theirs = buildProfileFilter(parseSeccompProfile(JSON.stringify(linux.seccomp), machine));
      const ours = buildDefaultFilter(architecture(), capabilities);
      for (const { name, call } of sampleCalls()) {
        if (evaluateSeccompFilter(ours, call) !== "allow" || evaluateSeccompFilter(theirs, call) === "allow") continue;
        if (!allowedByLaterVersions(added).includes(name)) excess.add(`${name} with ${added}`);
      }
    }
    expect([...excess]).toEqual([]);
  });
});

const defaultCapabilities = resolveCapabilities({ privileged: false, add: [], drop: [] });

/** Calls that Debian's containerd 1.6 denies, and that the default profile of current Docker allows. */
const allowedByLaterVersions = (capability: string): readonly string[] => [
  ...["name_to_handle_at", "process_vm_readv", "process_vm_writev", "cachestat", "fchmodat2", "map_shadow_stack"],
  ...["futex_requeue", "futex_wait", "futex_wake", "listmount", "statmount", "mseal", "uretprobe"],
  ...["getxattrat", "setxattrat", "listxattrat", "removexattrat"],
  ...(capability === "SYS_ADMIN" ? ["lsm_get_self_attr", "lsm_set_self_attr", "lsm_list_modules"] : []),
  ...(capability === "SYS_NICE" ? ["set_mempolicy_home_node"] : []),
];

/** Every known call in every ABI of this machine, with first arguments that profiles treat differently. */
function* sampleCalls() {
  const auditNumbers = { x64: 0xc000003e, x86: 0x40000003, arm64: 0xc00000b7, arm: 0x40000028 };
  const AF_VSOCK = 40;
  const firstArguments = [0, AF_VSOCK, 0x40000, 0x10000000];
  for (const abi of abisOf[architecture()]) {
    const known = Object.keys(systemCalls).map((name) => ({ name, number: numberOfCall(name, abi) }));
    for (const { name, number } of [...known, { name: "a call of a future kernel", number: 999 }]) {
      if (number === undefined) continue;
      for (const first of firstArguments) yield { name, call: { number, arch: auditNumbers[abi], args: [first] } };
    }
  }
}
