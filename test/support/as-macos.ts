/** A preload script that makes `agent`, run from source, act as a macOS binary in the home directory. */
import { homedir } from "node:os";
import { join } from "node:path";

Object.defineProperties(process, { platform: { value: "darwin" }, execPath: { value: join(homedir(), "agent") } });
