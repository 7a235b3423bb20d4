/**
 * Runs the transcripts in `test/testdata/kubectl` with `agent` and with kubectl, each against its own API server. After
 * every step, the exit codes, standard output, warnings and stored objects must be equal.
 *
 * A transcript has one command per line, followed by its files, each below a line `-- NAME --`. A command that starts
 * with `!` must fail. One that starts with `~` prints text for people, which may differ.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { split } from "shlex";
import { parseYamlDocuments } from "#api/index.ts";
import { run } from "#scripts/run.ts";
import { kubectlEnv } from "../../support/kubectl-env.ts";
import { cannotRun } from "../../support/skip.ts";
import { serviceAccount } from "./fixtures.ts";
import { startServer, type TestServer } from "./harness.ts";
import { kubectls, openKubectl, runAgentIn } from "./kubectl.ts";

const transcripts = join(import.meta.dir, "../../testdata/kubectl");

const comparedResources = {
  "/api/v1": ["namespaces", "pods", "services", "configmaps", "secrets", "resourcequotas"],
  "/apis/apps/v1": ["deployments"],
  "/apis/autoscaling/v2": ["horizontalpodautoscalers"],
  "/apis/batch/v1": ["jobs", "cronjobs"],
  "/apis/certificates.k8s.io/v1": ["certificatesigningrequests"],
  "/apis/networking.k8s.io/v1": ["ingresses"],
  "/apis/policy/v1": ["poddisruptionbudgets"],
  "/apis/rbac.authorization.k8s.io/v1": ["roles", "rolebindings"],
  "/apis/scheduling.k8s.io/v1": ["priorityclasses"],
};

/** Masks the values that each server or client picks for itself. */
const mask = (text: string): string =>
  text
    .replaceAll(/[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}/g, "UID")
    .replaceAll(/\d{4}-\d\d-\d\dT[\d:.]+(Z|[+-][\d:]{5})/g, "TIME")
    .replaceAll(/(?<=resourceVersion"?: ?")\d+/g, "VERSION")
    .replaceAll(/\b10\.\d+\.\d+\.\d+|127\.0\.0\.1:\d+/g, "ADDRESS")
    .replaceAll(/(?<= )(\d+m)?\d+s(?: +|$)/gm, "AGE ")
    .replaceAll(/kube-api-access-\w+/g, "TOKEN-VOLUME")
    // Without the anchor, this takes quadratic time on JSON.
    .replaceAll(/(^|\s)\S*kubun-kubectl-\w+\//g, "$1")
    .replaceAll(/ +$/gm, "");

/** JSON and YAML are compared as data, and other output without its alignment. */
function parseOutput(text: string): unknown {
  if (!/^(\{\n|apiVersion: )/.test(text)) return text.replaceAll(/ +/g, " ");
  return JSON.parse(JSON.stringify(parseYamlDocuments(text)), (_, value) => value ?? undefined);
}

async function readObjects(api: TestServer): Promise<Record<string, unknown>> {
  const objects: Record<string, unknown> = {};
  for (const [prefix, resources] of Object.entries(comparedResources)) {
    for (const resource of resources) {
      for (const object of JSON.parse(mask((await api.call("GET", `${prefix}/${resource}`)).text)).items) {
        const { namespace = "", name, managedFields = [] } = object.metadata;
        object.metadata.managedFields = new Set(managedFields.map(({ manager }: { manager: string }) => manager));
        objects[`${resource}/${namespace}/${name}`] = object;
      }
    }
  }
  return objects;
}

const runKubectlIn: typeof runAgentIn = (directory, words, kubeconfig = "kubeconfig") =>
  run([kubectls.at(-1)!, ...words], {
    cwd: directory,
    env: { ...kubectlEnv, KUBECONFIG: kubeconfig, HOME: directory },
  });

/** Starts an API server, and returns a function that runs one command against it. */
async function openClient(stack: AsyncDisposableStack, runIn: typeof runAgentIn, files: readonly string[]) {
  const api = stack.use(await startServer());
  await api.call("POST", "/api/v1/namespaces/default/serviceaccounts", serviceAccount);
  const { directory } = stack.use(await openKubectl(api));
  for (let at = 0; at < files.length; at += 2) writeFileSync(join(directory, files[at]!), files[at + 1]!);

  let objects = await readObjects(api);
  return async (command: string, kubeconfig: string | undefined) => {
    const { code, stdout, stderr } = await runIn(directory, split(command), kubeconfig);
    const warnings = stderr.split("\n").filter((line) => line.startsWith("Warning: "));
    const before = objects;
    objects = await readObjects(api);
    const changedKeys = Object.keys({ ...before, ...objects }).filter(
      (key) => !Bun.deepEquals(before[key], objects[key]),
    );
    const changes = Object.fromEntries(changedKeys.map((key) => [key, objects[key] ?? "deleted"]));
    return { code, stdout: parseOutput(mask(stdout)), stderr, warnings, changes };
  };
}

/** Returns the top-level fields of a description that have a value. Courses search for these names with grep. */
const fieldNamesOf = (text: unknown): readonly string[] =>
  String(text).match(/^[A-Z][\w -]*:(?=\n | (?!<none>|<unset>))/gm) ?? [];

/** Each client words these warnings itself, so only their beginning is compared. */
const shorten = (warning: string): string =>
  /^Warning: (Immediate deletion|resource \S+ (is missing|was previously managed))/.exec(warning)?.[0] ?? warning;

describe.skipIf(cannotRun(kubectls.length === 0 && "kubectl is not downloaded"))("agent agrees with kubectl", () => {
  describe.each(readdirSync(transcripts))("%s", (name) => {
    const [script = "", ...files] = readFileSync(join(transcripts, name), "utf8").split(/^-- (\S+) --\n/m);
    const stack = new AsyncDisposableStack();
    let kubectl: Awaited<ReturnType<typeof openClient>>;
    let agent: typeof kubectl;

    beforeAll(async () => {
      kubectl = await openClient(stack, runKubectlIn, files);
      agent = await openClient(stack, runAgentIn, files);
    });

    afterAll(() => stack.disposeAsync());

    test.each(script.split("\n").filter((line) => /^[^#]/.test(line)))("%s", async (line) => {
      const [, mark, kubeconfig, command = ""] = /^(?:([!~]) )?(?:KUBECONFIG=(\S+) )?(.*)$/.exec(line)!;
      const expected = await kubectl(command, kubeconfig);
      const actual = await agent(command, kubeconfig);

      expect(expected.code, `kubectl: ${expected.stderr}`).toBe(mark === "!" ? 1 : 0);
      expect(actual.code, `agent: ${actual.stderr}`).toBe(expected.code);
      expect(actual.stderr).not.toMatch(/bug in kubun|with kubectl instead/);
      if (mark !== "~") expect(actual.stdout).toEqual(expected.stdout);
      if (command.startsWith("describe"))
        expect(fieldNamesOf(expected.stdout).filter((field) => !String(actual.stdout).includes(field))).toEqual([]);
      expect(actual.warnings.map(shorten)).toEqual(expected.warnings.map(shorten));
      expect(actual.changes).toEqual(expected.changes);
    });
  });
});
