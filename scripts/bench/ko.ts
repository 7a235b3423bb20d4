/** The row titles of the table in README.ko.md, by their English title. */
export const koreanTitles: Readonly<Record<string, string>> = {
  "Idle memory of a single-node cluster": "단일 노드 클러스터의 유휴 메모리",
  "Cold start to the first running pod": "콜드 스타트부터 첫 파드 실행까지",
  "Rolling update of 100 pods": "파드 100개 롤링 업데이트",
  "API writes per second, 32 clients": "초당 API 쓰기(클라이언트 32개)",
  "Scheduling throughput on 5,000 nodes": "스케줄링 처리량(노드 5,000개)",
  "Reconcile latency, scaling to a ready pod": "조정(reconcile) 지연 시간, 스케일링부터 파드 준비까지",
};
