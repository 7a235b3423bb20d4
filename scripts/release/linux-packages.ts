/**
 * Builds the .deb and .rpm packages with nfpm. They install the binary but start nothing. A node runs from its own
 * copy, so only `agent upgrade` changes a cluster, and removing the package is harmless.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { description, license } from "../../package.json";
import { builtGoModule, ensureGoModule } from "../go-binaries.ts";
import { mustRun } from "../run.ts";
import { noticesName, type ReleasePlan } from "./plan.ts";
import { binaryNameOf } from "./platforms.ts";

const afterInstallation = `#!/bin/sh
if [ -e /etc/systemd/system/kubun.service ]; then
	echo 'The cluster still runs its former program. On a server, "sudo kubun upgrade /usr/bin/agent" brings this one to all nodes.'
else
	echo '"sudo kubun install" starts a cluster on this machine.'
fi
`;

export async function makeLinuxPackages({
  platforms,
  directory,
  work,
  version,
  repository,
  time,
}: ReleasePlan): Promise<void> {
  await ensureGoModule("nfpm");
  const nfpm = join(builtGoModule("nfpm")!, "nfpm");
  const postinstall = join(work, "postinstall");
  const configPath = join(work, "nfpm.json");
  writeFileSync(postinstall, afterInstallation);
  const file = (src: string, dst: string, mode = 0o644) => ({ src, dst, file_info: { mode } });
  for (const platform of platforms.filter(({ os }) => os === "linux")) {
    const config = {
      name: "kubun",
      version,
      arch: platform.architecture,
      description,
      license,
      section: "admin",
      maintainer: "The kubun authors",
      homepage: repository,
      mtime: time,
      suggests: ["restic"],
      scripts: { postinstall },
      overrides: { deb: { depends: ["libc6 (>= 2.17)"] }, rpm: { depends: ["glibc >= 2.17"] } },
      rpm: { buildhost: "localhost" },
      contents: [
        file(join(directory, binaryNameOf(platform)), "/usr/bin/agent", 0o755),
        { src: "agent", dst: "/usr/bin/kubun", type: "symlink" },
        { dst: "/usr/share/doc/kubun", type: "dir" },
        file("LICENSE", "/usr/share/doc/kubun/LICENSE"),
        file(join(directory, noticesName), `/usr/share/doc/kubun/${noticesName}`),
      ],
    };
    writeFileSync(configPath, JSON.stringify(config));
    for (const format of ["deb", "rpm"])
      await mustRun([nfpm, "package", "--config", configPath, "--packager", format, "--target", directory]);
  }
}
