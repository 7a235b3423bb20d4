/**
 * DNSConfigValidation: rejects a DNSConfig that nodes could not use. The schema cannot check this, because it depends
 * on the cluster domain.
 */
import {
  checkDnsConfig,
  type ClusterDns,
  type DNSConfig,
  dnsConfigName,
  dnsConfigs,
  type Draft,
  invalid,
  invalidValue,
} from "#api/index.ts";
import { type AdmissionPlugin, forResource } from "../plugin.ts";

export const dnsConfigValidation = (
  cluster: ClusterDns = { domain: "cluster.local", address: "" },
): AdmissionPlugin => ({
  name: "DNSConfigValidation",
  isRequired: true,
  operations: ["CREATE", "UPDATE"],
  matches: forResource({ group: dnsConfigs.group, resource: dnsConfigs.plural }),
  validate({ name, object }) {
    const hint = `a cluster has one DNSConfig, whose name is "${dnsConfigName}"`;
    const errors = [
      ...(name === dnsConfigName ? [] : [invalidValue("metadata.name", name, hint)]),
      ...checkDnsConfig((object as Draft<DNSConfig>).spec, cluster).errors,
    ];
    if (errors.length > 0) throw invalid({ group: dnsConfigs.group, kind: dnsConfigs.kind, name }, errors);
  },
});
