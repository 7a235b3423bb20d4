/**
 * TrafficReportAuthors: a worker can change only its own proxies' reports in a ServiceTraffic status. All proxies share
 * one username, but a worker's certificates include a group that names its node.
 */
import { type Draft, forbidden, semanticallyEqual, type ServiceTraffic, serviceTraffic } from "#api/index.ts";
import { getKey } from "#lib/base/index.ts";
import { workerNameOf } from "../../authn/worker-group.ts";
import { type AdmissionPlugin, forResource } from "../plugin.ts";

const resource = { group: serviceTraffic.group, resource: serviceTraffic.plural };
const proxies = ["proxy", "ingress"];

export const trafficReportRestriction: AdmissionPlugin = {
  name: "TrafficReportAuthors",
  isRequired: true,
  operations: ["UPDATE"],
  matches: forResource(resource, "status"),
  validate({ name, object, old, user }) {
    const node = workerNameOf(user.groups);
    if (node === undefined) return;
    const next = (object as Draft<ServiceTraffic>).status?.reports ?? {};
    const before = (old as Draft<ServiceTraffic>).status?.reports ?? {};
    const own = proxies.map((proxy) => `${node}/${proxy}`);
    const foreign = Object.keys({ ...next, ...before }).find(
      (key) => !own.includes(key) && !semanticallyEqual(getKey(next, key), getKey(before, key)),
    );
    if (foreign === undefined) return;
    throw forbidden(resource, name, `node "${node}" can only change the reports ${own.join(" and ")}`);
  },
};
