/**
 * Substitutes for the `registry.k8s.io` and `gcr.io` images. Upstream's Dockerfiles in `test/images` define what each
 * must contain.
 */
import type { LayerName } from "./layers.ts";

export interface ConformanceImage {
  /** Base layer first. */
  readonly layers: readonly LayerName[];
  /** The `config` section of the OCI image configuration. */
  readonly config: {
    readonly Entrypoint?: readonly string[];
    readonly Cmd?: readonly string[];
    readonly User?: string;
  };
}

const webServer = (pages: LayerName): ConformanceImage => ({
  layers: ["debian", "agnhost", pages],
  config: { Entrypoint: ["/agnhost"], Cmd: ["test-webserver"] },
});

/** Images by repository. All tags of a repository contain the same files. */
export const conformanceImages: Readonly<Record<string, ConformanceImage>> = {
  // The device specs that involve no kubelet only run a shell in this image, so it omits the CSI driver.
  "sig-storage/hostpathplugin": { layers: ["busybox"], config: {} },
  "e2e-test-images/agnhost": { layers: ["debian", "agnhost"], config: { Entrypoint: ["/agnhost"], Cmd: ["pause"] } },
  "e2e-test-images/busybox": { layers: ["busybox"], config: { Cmd: ["sh"] } },
  "e2e-test-images/glibc-dns-testing": { layers: ["debian"], config: { Cmd: ["bash"] } },
  "e2e-test-images/kitten": webServer("kitten"),
  "e2e-test-images/nautilus": webServer("nautilus"),
  "e2e-test-images/nginx": { layers: ["debian", "nginx"], config: { Cmd: ["nginx", "-g", "daemon off;"] } },
  "e2e-test-images/nonewprivs": { layers: ["busybox", "nonewprivs"], config: { Cmd: ["nnp"] } },
  "e2e-test-images/nonroot": { layers: ["busybox"], config: { Cmd: ["sh"], User: "1234" } },
  "e2e-test-images/resource-consumer": { layers: ["debian", "consumer"], config: { Entrypoint: ["/consumer"] } },
  "e2e-test-images/sample-apiserver": {
    layers: ["busybox", "sample-apiserver"],
    config: { Entrypoint: ["/sample-apiserver"] },
  },
  // The Gateway API suite waits until this pod runs. Only UDPRoute tests would send it queries.
  "coredns/coredns": { layers: ["pause"], config: { Entrypoint: ["/pause"] } },
  "cyclonus/e2e-test-images/agnhost": { layers: ["debian", "agnhost", "cyclonus-worker"], config: {} },
  etcd: { layers: ["debian", "etcd"], config: { Cmd: ["etcd"] } },
  "gateway-api/echo-basic": {
    layers: ["echo-basic"],
    config: { Entrypoint: ["/echo-basic"], User: "65532:65532" },
  },
  pause: { layers: ["pause"], config: { Entrypoint: ["/pause"], User: "65535:65535" } },
};
