/**
 * Builds upstream's sample API server into .cache/tools, for test/integration/apiserver/sample-apiserver.test.ts. This
 * takes minutes, so the tests do not start it themselves:   bun scripts/sample-apiserver.ts
 */
import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { findGo } from "./go-binaries.ts";

const version = "v0.35.0";
const directory = resolve(import.meta.dir, "..", ".cache", "tools", "sample-apiserver", version);
const binary = join(directory, "sample-apiserver");

/** Returns the binary's path, or undefined until this script has built it. */
export const builtSampleApiServer = (): string | undefined => (existsSync(binary) ? binary : undefined);

if (import.meta.main && builtSampleApiServer() === undefined) {
  const child = Bun.spawn([await findGo(), "install", `k8s.io/sample-apiserver@${version}`], {
    env: { ...process.env, GOBIN: directory, GOFLAGS: "-buildvcs=false", GOTOOLCHAIN: "local" },
    stdio: ["ignore", "inherit", "inherit"],
  });
  process.exit(await child.exited);
}
