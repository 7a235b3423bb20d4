// The argument is the path of kubectl.
import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { promisify } from "node:util";
import * as library from "@kubun/cluster";
import { run } from "./scenario.mjs";

function echo({ onExec, sleep }) {
  onExec((command) => ({ exitCode: 0, stdout: `you said ${command}` }));
  return sleep(Infinity);
}

const cluster = await library.startCluster({ images: { echo } });
const { kubeconfigPath } = await cluster.listen();
const kubectl = (line) =>
  promisify(execFile)(process.argv[2], ["--kubeconfig", kubeconfigPath, "--cache-dir=cache", ...line.split(" ")]);
await kubectl("run echo --image=echo");
await kubectl("wait pod/echo --for=condition=Ready");
const { stdout: exec } = await kubectl("exec echo -- hello");
const { stderr: outsider } = await kubectl("--token=guessed get pods").catch((error) => error);
await cluster.stop();
console.log(JSON.stringify({ ...(await run(library)), exec, outsider, isFileLeft: existsSync(kubeconfigPath) }));
