/** A valid `node.json` for tests. */
import { formatVersions } from "#lib/base/index.ts";
import type { NodeFile } from "./data-directory/node-file.ts";

export const sampleNodeFile: NodeFile = {
  format: formatVersions.dataDirectory.writes,
  nodeName: "n1",
  podCidr: "10.42.0.0/16",
  serviceCidr: "10.43.0.0/16",
  runtime: "simulated",
  dnsAddress: "10.43.0.10",
  apiPort: 6443,
  dataplane: false,
  server: "https://127.0.0.1:6443",
  cluster: {
    clusterId: "c",
    role: "server",
    memberId: 7,
    clusterInit: true,
    servers: [],
    settings: {
      podCidr: "10.42.0.0/16",
      serviceCidr: "10.43.0.0/16",
      dnsAddress: "10.43.0.10",
      clusterDomain: "cluster.local",
      nodePorts: { first: 30000, last: 32767 },
    },
  },
};
