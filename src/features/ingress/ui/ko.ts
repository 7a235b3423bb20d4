/** The Korean texts of the Ingress views. */
import type { ingressEnglish } from "./en.ts";

export const ingressKorean: typeof ingressEnglish = {
  routes: "경로",
  hostClaims: "호스트 소유자",
  proxyAnnotations: "프록시의 어노테이션 처리",
  annotationOutcomes: { honored: "적용됨", ignored: "효과 없음", refused: "거부됨" },
};
