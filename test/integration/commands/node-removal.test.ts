import { ctrlC, helpTranscript, pathOf, reply, run, runEach, transcript } from "./harness.ts";
import { inTurn } from "./surroundings.ts";

helpTranscript("stop", "leave", "reset", "uninstall");

const userData = {
  findUserData: [
    { type: "volume", claim: "shop/db", path: "/volumes/db" },
    { type: "backups", path: "/backups" },
  ],
  userDataSizeBytes: ({ type }: { type: string }) => (type === "volume" ? 2048 : undefined),
};
const left = [
  { type: "foreign", path: "/notes" },
  { type: "mount", path: "/disk" },
  { type: "link target", path: "/big" },
];
const removing = ({ onStep }: { onStep: (step: string) => void }) => {
  onStep("containers");
  return { hadNode: true, isChanged: true, left };
};

transcript("stop says how to start the node again", () => run("stop --data-dir /srv", { stopNode: "m1" }));

transcript("reset keeps volumes unless told otherwise, and says what it has left", async () => {
  reply({ ...userData, checkReset: { hasNode: true }, resetNode: removing });
  await runEach("reset", [
    "",
    "--dry-run -o json",
    "--yes",
    "--yes --keep-data",
    "--yes --delete-volumes -o json",
    "--yes --keep-data --delete-volumes",
  ]);
  await run("reset --yes", { checkReset: new Error("the agent is running") });
});

transcript("reset says so if the directory holds no node", async () => {
  reply({ findUserData: [], checkReset: { hasNode: false } });
  await runEach("reset", ["--yes", "--data-dir $DIR/none", "--data-dir $DIR/none --dry-run"], {
    resetNode: { left: [] },
  });
  await run("reset --yes", { resetNode: { isChanged: true, left: [] } });
  await run("reset --yes", { resetNode: { left: [{ path: pathOf("photos") }] } });
});

transcript("uninstall refuses a member of a cluster without --force", async () => {
  const installed = { binary: "/bin/agent", dataDirectory: pathOf("") };
  reply({
    ...userData,
    findInstalledNode: installed,
    uninstall: (_: object, options: Parameters<typeof removing>[0]) => removing(options),
  });
  await runEach("uninstall", ["", "--dry-run -o json", "--yes", "--yes --keep-data -o json"]);
  await runEach("uninstall --yes", ["", "--force --delete-volumes"], {
    findInstalledNode: { ...installed, membership: { nodeName: "m1", others: ["m2", "m3"] } },
    findUserData: [],
    uninstall: { hadNode: false, left: [] },
  });
});

const free = { volumes: [], unmanagedPods: [], blockers: [], canMoveVolumes: false };
const withVolumes = { ...free, volumes: ["shop/db", "shop/files"], canMoveVolumes: true };
const leaving = { planLeave: free, startVolumeMoves: [], evictPods: [], findUserData: [] };
const moves = (status: object) => [{ metadata: { name: "db" }, spec: { volumeName: "db" }, status }];

transcript("leave moves volumes, evicts pods, checks again, and only then removes the node", async () => {
  reply({ ...leaving, ...userData });
  await runEach("leave", ["", "--dry-run -o json --data-dir /srv", "--keep-volumes --delete-volumes"]);
  await run("leave --yes", {
    planLeave: inTurn({ ...withVolumes, unmanagedPods: ["shop/debug"] }, free),
    startVolumeMoves: moves({}),
    readVolumeMoves: moves({ phase: "Succeeded", targetNodeName: "m2" }),
    evictPods: inTurn(["a", "b", "c"], ["c"], []),
    readNodeFile: { cluster: { role: "server" } },
  });
  reply({
    planLeave: { ...withVolumes, canMoveVolumes: false },
    resetNode: { left },
    readNodeFile: { cluster: { role: "worker" } },
  });
  await runEach("leave --yes", ["", "--keep-volumes -o json", "--delete-volumes", "--delete-volumes -o json"]);
});

transcript("each flag of leave waives only its own blockers, and transient ones are awaited", async () => {
  const blockers = [
    { type: "volume", what: "a pinned volume", remedy: "Move it." },
    { type: "backup", what: "the only backup", remedy: "Copy it." },
    { type: "hostPath", what: "/srv/\nmedia", remedy: "Move it." },
  ];
  reply(leaving);
  await runEach("leave --dry-run", ["", "--keep-volumes", "--delete-volumes", "--force"], {
    planLeave: { ...free, blockers },
  });
  const image = { type: "image", what: "the only copy of web:1", remedy: "Push it.", isTransient: true };
  const copying = { ...free, blockers: [image] };
  await run("leave --dry-run", { planLeave: inTurn(copying, free) });
  await run("leave --dry-run", { planLeave: { ...free, blockers: [image, ...blockers] } });
  await runEach("leave --dry-run", ["", "--force --timeout 10s"], { planLeave: copying });
});

transcript("leave warns of what will have fewer copies, and needs no flag for that", async () => {
  const blockers = [{ type: "redundancy", what: "A backup loses a copy.", remedy: "Create another." }];
  await run("leave --dry-run", { ...leaving, planLeave: { ...free, blockers, endsHighAvailability: true } });
});

transcript("a failed leave says in which state the node is", async () => {
  reply(leaving);
  const failures = [
    { startVolumeMoves: moves({}), readVolumeMoves: moves({ phase: "Failed", message: "no space" }) },
    { startVolumeMoves: moves({}), readVolumeMoves: moves({ phase: "Copying", message: "m2 is down" }) },
    { evictPods: ["a", "b"] },
    { evictPods: ctrlC },
    { planLeave: inTurn(free, withVolumes) },
    { leave: new Error("no leader") },
  ];
  for (const failure of failures) await run("leave --yes --timeout 10s", failure);
});

transcript("leave finishes if the node turns out to be removed already", async () => {
  reply({ ...leaving, isNodeRemoved: true });
  await run("leave --yes", { planLeave: new Error("unauthorized") });
  await run("leave --yes", { leave: new Error("connection closed") });
});
