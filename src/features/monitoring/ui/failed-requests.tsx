/** The latest requests that a subject's routes answered with an error. */
import { Card, StatusBadge } from "#dashboard/browser/components/index.ts";
import { requestJson, t, useAsyncResult } from "#dashboard/browser/state/index.ts";
import { type FailedRequestList, failedRequestsPath, type HistoryQuery } from "../api/index.ts";
import { formatSecond, HistoryPlaceholder, TimedList, UnavailableNodes } from "./shared.tsx";

export function FailedRequests({ query }: { readonly query: HistoryQuery }) {
  const path = failedRequestsPath(query);
  const { value, error } = useAsyncResult(path, (signal) => requestJson<FailedRequestList>(path, { signal }));
  return (
    <Card title={t.failedRequests} aside={<span class="muted">{t.failedRequestsHint}</span>}>
      <UnavailableNodes nodes={value?.unavailable ?? []} />
      {value ? (
        <TimedList
          label={t.failedRequests}
          items={value.requests.toReversed()}
          shownAtFirst={8}
          empty={t.noFailedRequests}
        >
          {({ time, status, method, host, path, client, cause }) => (
            <>
              <span class="muted">{formatSecond(Date.parse(time))}</span>
              <StatusBadge tone={status < 500 ? "busy" : "bad"}>{status}</StatusBadge>
              <div>
                <p>
                  <code>{`${method} ${host}${path}`}</code>
                </p>
                <p class="muted">
                  {client} · {cause ? <span lang="en">{cause}</span> : t.answeredByApplication}
                </p>
              </div>
            </>
          )}
        </TimedList>
      ) : (
        <HistoryPlaceholder error={error} />
      )}
    </Card>
  );
}
