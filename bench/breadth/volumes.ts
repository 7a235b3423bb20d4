/** The files of volumes, beside the plain tools that copy them. Each tool ends with a sync, as kubun does. */
import { join } from "node:path";
import { podSpecOf, until } from "./manifests.ts";
import type { Size, Stage } from "./stage.ts";

/** Yields each size after it has written that input to the directory `in`. */
async function* trees(stage: Stage): AsyncIterable<Size> {
  const root = join(stage.directory, "in");
  for (const size of [...stage.sizes("files of 4 kB", 100, 30_000), ...stage.sizes("MB in one file", 1, 1000)]) {
    await stage.run("rm -rf in out*");
    if (size.input.includes("MB")) stage.inputs.writeFile(join(root, "file"), size.count * 1e6, size.input);
    else stage.inputs.writeSmallFiles(root, size.count, size.input);
    await stage.run("sync");
    yield size;
  }
}

const clear = "rm -rf out*; sync";
const cp = "cp -a in out; sync";
const isWhole = (claim: string): string => `rm -rf out; agent volume export ${claim} out; diff -r in out`;
const importAs = (claim: string, flags = ""): string => `agent volume import ${claim} in --size 100Gi ${flags}`;

export async function timeVolumes(stage: Stage): Promise<void> {
  for await (const size of trees(stage)) {
    await stage.time("volume import", size, {
      before: clear,
      clients: { agent: importAs("$RUN") },
      tools: { cp },
      after: "echo $RUN > claim",
    });
    await stage.time("volume export to an archive", size, {
      before: clear,
      clients: { agent: "agent volume export $(cat claim) out.tar" },
      tools: { tar: "tar -cf out.tar in; sync" },
      after: "mkdir out; tar -C out -xf out.tar; diff -r in out",
    });
    await stage.time("volume export to a directory", size, {
      before: clear,
      clients: { agent: "agent volume export $(cat claim) out" },
      tools: { cp },
      after: "diff -r in out",
    });
  }
}

/** Both repositories exist before the clock starts. Each input replaces the volume's files. */
export async function timeBackups(stage: Stage): Promise<void> {
  Object.assign(stage.env, { RESTIC_PASSWORD: "benchmark", RESTIC_REPOSITORY: join(stage.directory, "restic") });
  const clients = { agent: "agent backup create --to $PWD/kubun" };
  const tools = { restic: "restic backup in" };
  await stage.run(`restic init; mkdir in; touch in/file; ${importAs("data")}; ${clients.agent}`);
  for await (const each of trees(stage)) {
    const size = { ...each, rounds: 1 };
    await stage.run(`${importAs("data", "--yes")}; sync`);
    await stage.time("first backup", size, { clients, tools });
    await stage.time("unchanged backup", size, { clients, tools });
    await stage.time("restore", size, {
      before: clear,
      clients: { agent: "agent volume restore data --yes" },
      tools: { restic: "restic restore latest --target out; sync" },
      after: isWhole("data"),
    });
  }
}

/** Both nodes share one disk. */
export async function timeCopies(stage: Stage): Promise<void> {
  const labels = { app: "user" };
  const template = (claimName: string) => ({
    metadata: { labels },
    spec: podSpecOf("exec sleep 1000000", { persistentVolumeClaim: { claimName } }),
  });
  for await (const each of trees(stage)) {
    const size = { ...each, rounds: 1 };
    const claim = `data-${stage.samples.length}`;
    const spec = { selector: { matchLabels: labels }, template: template(claim) };
    stage.write("user.json", { apiVersion: "apps/v1", kind: "StatefulSet", metadata: { name: "user" }, spec });
    await stage.run(
      `${importAs(claim, "--node m1")}; kubectl create -f user.json; kubectl rollout status statefulset/user`,
    );
    const copy = { before: clear, tools: { cp }, after: isWhole(claim) };
    await stage.time("volume move", size, { ...copy, clients: { agent: `agent volume move ${claim} --to m2 --yes` } });
    const isCurrent = `agent get volumereplications -o jsonpath='{.items[*].status.phase}' | grep -x 'Current\\( Current\\)*'`;
    const agent = `agent volume move ${claim} --replicate --yes; ${until(isCurrent)}`;
    await stage.time("replicate a volume", size, { ...copy, clients: { agent } });
    await stage.run(`kubectl delete -f user.json; kubectl delete pvc ${claim}`);
  }
}
