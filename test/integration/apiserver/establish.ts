import { formatTime } from "#api/index.ts";
import { planCrdStatus } from "#control/controllers/customresourcedefinition/plan.ts";
import { until } from "../../support/eventually.ts";
import type { TestServer } from "./harness.ts";

/** Makes a server without controllers serve a bundled kind. `name` is the CRD's name. */
export async function establishCrd(api: TestServer, name: string): Promise<void> {
  const definition = `/apis/apiextensions.k8s.io/v1/customresourcedefinitions/${name}`;
  const { body } = await api.call("GET", definition);
  await api.call("PUT", `${definition}/status`, { ...body, status: planCrdStatus(body, [], formatTime(Date.now())) });
  const { group, versions, names } = body.spec;
  await until(async () => (await api.call("GET", `/apis/${group}/${versions[0].name}/${names.plural}`)).code === 200);
}
