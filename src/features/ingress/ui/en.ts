/** English texts for the Ingress views. */
export const ingressEnglish = {
  routes: "Routes",
  hostClaims: "Host owners",
  proxyAnnotations: "Proxy annotations",
  annotationOutcomes: { honored: "applied", ignored: "no effect", refused: "refused" },
};

declare module "#dashboard/languages/index.ts" {
  interface Texts extends Readonly<typeof ingressEnglish> {}
}
