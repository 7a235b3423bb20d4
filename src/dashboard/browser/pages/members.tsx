/** The Raft members page, which shows the same information as `agent member list`. */
import type { StoreMember } from "#api/problems/index.ts";
import type { StatusTone } from "../../model/summaries.ts";
import { DescriptionList, ErrorNotice, Loading, Notice, ObjectLink, Page, StatusBadge } from "../components/basics.tsx";
import { requestJson } from "../state/api.ts";
import { useAsyncResult } from "../state/lists.ts";
import { isViewingHistory } from "../state/navigation.ts";
import { t } from "../state/preferences.ts";

interface Member extends StoreMember {
  readonly role: keyof typeof t.roles;
  readonly id: string;
  readonly address: string;
  readonly zone: string;
  readonly behind?: number;
}

export function MembersPage() {
  const { value, error } = useAsyncResult(
    "members",
    (signal) => requestJson<readonly Member[]>("/kubun/v1/members", { signal }),
    2_000,
  );
  const members = value?.filter(({ role }) => role !== "worker");
  return (
    <Page title={t.members}>
      {isViewingHistory.value && <Notice tone="idle">{t.onlyPresent}</Notice>}
      <ErrorNotice error={error} />
      {members ? <Quorum members={members} /> : !error && <Loading />}
      <div class="tiles">
        {members?.map((member) => (
          <MemberCard key={member.name} {...member} />
        ))}
      </div>
    </Page>
  );
}

function Quorum({ members }: { readonly members: readonly Member[] }) {
  const voters = members.filter(({ role }) => role === "leader" || role === "voter");
  if (voters.length === 0) return <Notice tone="idle">{t.noVoters}</Notice>;
  const needed = Math.floor(voters.length / 2) + 1;
  if (!voters.some(({ role }) => role === "leader"))
    return <Notice tone="bad">{t.noLeader(needed, voters.length)}</Notice>;
  const active = voters.filter(({ isActive }) => isActive !== false).length;
  const tone: StatusTone = active < voters.length ? "busy" : active > needed ? "good" : "idle";
  return (
    <Notice tone={tone}>{t.quorum({ active, voters: voters.length, spare: Math.max(0, active - needed) })}</Notice>
  );
}

function MemberCard({ name, role, id, address, apiAddress, zone, behind, isActive, lostEntries }: Member) {
  // Only a leader knows which members are responding.
  const isUnknown = isActive === undefined && role !== "leader";
  const tone: StatusTone = isActive === false ? "bad" : role === "joining" ? "busy" : isUnknown ? "idle" : "good";
  return (
    <section class={`card ${role === "leader" ? "leader" : ""}`}>
      <div class="card-head">
        <h2>
          <ObjectLink to={{ kind: "Node", name }} />
        </h2>
        <StatusBadge tone={tone}>{isActive === false ? t.silent : t.roles[role]}</StatusBadge>
      </div>
      <DescriptionList
        items={[
          [t.role, t.roles[role]],
          [t.address, address],
          [t.apiAddress, apiAddress],
          [t.zone, zone],
          // Show the lag only for active members. A new leader assumes that an unresponsive member has no entries, so
          // the number would be misleading.
          [t.behind, isActive ? behind : undefined],
          [t.lostWrites, lostEntries],
          ["ID", id],
        ]}
      />
    </section>
  );
}
