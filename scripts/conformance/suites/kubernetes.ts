/** Runs Kubernetes' end-to-end specs. `[Serial]` specs run last, one at a time. */
import { existsSync, readFileSync } from "node:fs";
import { builtInIngressClassName } from "#api/kubun/feature-names.ts";
import { ingressControllerName } from "#features/ingress/api/routing/index.ts";
import { mustRun } from "../../run.ts";
import { upstreamBinaryPath } from "../binaries.ts";
import { parseJunit } from "../report.ts";
import { type SpecSelection, selectSpecs } from "../selections.ts";
import { junitPath, type SuiteResult, type SuiteRunOptions, runSuiteBinary, type ConformanceSuite } from "./suite.ts";

export const kubernetesSuite: ConformanceSuite = {
  binaries: ["e2e.test", "ginkgo"],
  select(options) {
    const selection = selectSpecs(options);
    return async (run) => {
      await unsetDefaultIngressClass(run);
      return runSpecs(selection, run);
    };
  },
};

/** One spec expects no default IngressClass. This also creates the class if its controller has not yet done so. */
async function unsetDefaultIngressClass({ kubeconfig }: SuiteRunOptions): Promise<void> {
  const ingressClass = {
    apiVersion: "networking.k8s.io/v1",
    kind: "IngressClass",
    metadata: {
      name: builtInIngressClassName,
      annotations: { "ingressclass.kubernetes.io/is-default-class": "false" },
    },
    spec: { controller: ingressControllerName },
  };
  const apply = ["apply", "--server-side", "--force-conflicts", "-f", "-"];
  await mustRun([upstreamBinaryPath("kubectl"), "--kubeconfig", kubeconfig, ...apply], {
    stdin: JSON.stringify(ingressClass),
  });
}

async function runSpecs({ focus, skip, labels }: SpecSelection, run: SuiteRunOptions): Promise<SuiteResult> {
  const ginkgoFlags = [
    `--procs=${run.procs}`,
    "--timeout=24h",
    "--no-color",
    "-v",
    "--silence-skips",
    ...focus.map((pattern) => `--focus=${pattern}`),
    ...skip.map((pattern) => `--skip=${pattern}`),
    `--label-filter=${labels.map((query) => `(${query})`).join(" && ")}`,
  ];
  const suiteFlags = [
    `--kubeconfig=${run.kubeconfig}`,
    `--report-dir=${run.results}`,
    // Without it, specs that need two nodes are skipped.
    `--num-nodes=${run.nodes}`,
    "--disable-log-dump",
  ];
  const isSuccess = await runSuiteBinary(
    "ginkgo",
    [...ginkgoFlags, upstreamBinaryPath("e2e.test"), "--", ...suiteFlags],
    run,
  );
  const junit = junitPath(run.results);
  return { isSuccess, specs: existsSync(junit) ? parseJunit(readFileSync(junit, "utf8")) : [] };
}
