import { hasForgetfulRuntime } from "#api/application/index.ts";
import type { Plan } from "#cli/index.ts";
import { composeServiceOf, type ProjectSnapshot, servicePodsOf, type Workload } from "../api/index.ts";

/** Returns the plan of a command that stops containers. It asks only if their runtime would lose their files. */
export function stopPlanOf(
  snapshot: ProjectSnapshot,
  workloads: readonly Workload[],
  verb: "stops" | "restarts",
  perform: () => Promise<void>,
): Plan {
  const services = workloads.map((each) => composeServiceOf(each)!);
  const losesFiles = services.filter((name) => servicePodsOf(snapshot, name).some(hasForgetfulRuntime));
  const warnings = losesFiles.map(
    (name) =>
      `Warning: ${name} loses the files outside of its volumes, because only the embedded runtime keeps them.\n`,
  );
  const data = { services, losesFiles };
  return {
    interaction: losesFiles.length > 0 ? "confirm" : "quiet",
    describe: () => ({ text: `This ${verb} ${services.join(", ") || "no service"}.\n${warnings.join("")}`, data }),
    async apply(print) {
      await perform();
      print({ text: "", data });
    },
  };
}
