import { expect, test } from "bun:test";
import { HostOwners } from "../../api/routing/index.ts";
import { CertificateTable } from "./certificates.ts";

test("a catch-all site keeps its certificate beside another namespace's wildcard certificate", () => {
  const certificate = (namespace: string, host: string) => ({
    hosts: [host],
    secret: "tls",
    isImplicit: false,
    owner: `Ingress ${namespace}/web`,
    namespace,
    ownerNamespace: namespace,
  });
  const certificates = [certificate("preview", "*.example.com"), certificate("shop", "")];
  const table = new CertificateTable(certificates, new HostOwners([], []), [{ host: "", namespace: "shop" }]);
  expect(table.candidates("www.example.com").map(({ namespace }) => namespace)).toEqual(["shop"]);
});
