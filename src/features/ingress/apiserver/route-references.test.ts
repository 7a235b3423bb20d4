import { expect, test } from "bun:test";
import { ingressControllerName, nginxPrefix } from "../api/routing/index.ts";
import { routeReferences } from "./route-references.ts";

const ingress = (ingressClassName: string, annotations: Readonly<Record<string, string>>, secretName = "") => ({
  metadata: { namespace: "shop", name: "web", annotations },
  spec: { ingressClassName, tls: secretName ? [{ secretName }] : [] },
});
const gateway = (name: string) => ({
  metadata: { namespace: "edge", name },
  spec: { listeners: [{ name, protocol: "HTTPS", tls: { certificateRefs: [{ namespace: "shop", name }] } }] },
});
const grant = {
  metadata: { namespace: "shop", name: "edge" },
  spec: {
    from: [{ group: "gateway.networking.k8s.io", kind: "Gateway", namespace: "edge" }],
    to: [{ group: "", kind: "Secret", name: "granted" }],
  },
};
const basic = (name: string) => ({ [`${nginxPrefix}auth-type`]: "basic", [`${nginxPrefix}auth-secret`]: name });

test("the proxy can read its routes' Secrets, and a tenant cannot reference Secrets in another namespace", () => {
  const objects: Readonly<
    Record<string, readonly { readonly metadata: { readonly namespace?: string; readonly name: string } }[]>
  > = {
    ingressclasses: [{ metadata: { name: "kubun" }, spec: { controller: ingressControllerName } } as never],
    ingresses: [
      ingress("kubun", basic("users"), "tls"),
      ingress("kubun", basic("kube-system/token")),
      ingress("traefik", {}, "foreign"),
    ],
    gateways: [gateway("granted"), gateway("not-granted")],
    referencegrants: [grant],
  };
  const isNamed = routeReferences(({ resource }, namespace) =>
    (objects[resource] ?? []).filter(({ metadata }) => namespace === "" || metadata.namespace === namespace),
  );
  const keys = [
    "shop/users",
    "shop/tls",
    "shop/granted",
    "shop/not-granted",
    "shop/foreign",
    "kube-system/token",
    "edge/tls",
  ];
  const readable = keys.filter((key) =>
    isNamed({ kind: "Secret", namespace: key.split("/")[0], name: key.split("/")[1]! }),
  );
  expect(readable).toEqual(keys.slice(0, 3));
  expect(isNamed({ kind: "ConfigMap", namespace: "shop", name: "users" })).toBe(false);
});
