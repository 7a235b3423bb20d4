/** Runs the Gateway API conformance suite, which tests the features listed in the GatewayClass status. */
import { readFileSync } from "node:fs";
import { gatewayAddress } from "#lab/chaos/index.ts";
import { mustRun } from "../../run.ts";
import { upstreamBinaryPath } from "../binaries.ts";
import type { SpecResult } from "../report.ts";
import { suiteLogPath, runSuiteBinary, type ConformanceSuite } from "./suite.ts";

/** The suite's Gateways share ports and have no host names, so each needs its own address on the nodes' segment. */
const pool = {
  apiVersion: "kubun.dev/v1alpha1",
  kind: "AddressPool",
  metadata: { name: "gateways" },
  spec: { addresses: [gatewayAddress.replace(/\d+$/, "128/26")] },
};

export const gatewaySuite: ConformanceSuite = {
  binaries: ["gateway.test"],
  select:
    ({ focus = ".", skip }) =>
    async (run) => {
      const kubectl = [upstreamBinaryPath("kubectl"), "--kubeconfig", run.kubeconfig];
      await mustRun([...kubectl, "create", "-f", "-"], { stdin: JSON.stringify(pool) });
      await mustRun([...kubectl, "wait", "--for=create", "--for=condition=Accepted", "gatewayclass/kubun"]);
      const flags = [
        "-gateway-class=kubun",
        "-conformance-profiles=GATEWAY-HTTP,GATEWAY-GRPC,GATEWAY-TLS",
        "-test.v",
        `-test.run=^TestConformance$/(${focus})`,
        ...(skip === undefined ? [] : [`-test.skip=TestConformance/(${skip})`]),
      ];
      const isSuccess = await runSuiteBinary("gateway.test", flags, run);
      return { isSuccess, specs: parseGatewayLog(readFileSync(suiteLogPath(run.results), "utf8")) };
    },
};

/** Parses `go test -v` output into the tests that ran. A failure's message lists the failed subtests. */
export function parseGatewayLog(log: string): readonly SpecResult[] {
  const lines = [...log.matchAll(/^ +--- (PASS|FAIL): TestConformance\/([^/ ]+)(?:\/(\S+))? \(/gm)];
  return [...Map.groupBy(lines, ([, , name]) => name!)].map(([name, own]) => {
    const failures = own.filter(([, status]) => status === "FAIL");
    const message = failures.flatMap(([, , , part]) => part ?? []).join(", ");
    return {
      name,
      area: /^(HTTP|GRPC|TLS|BackendTLS|Gateway)/.exec(name)?.[0] ?? "other",
      hasPassed: failures.length === 0,
      message,
    };
  });
}
