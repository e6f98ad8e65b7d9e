/** Tunables of version 0.1 that are gone, with the defaults that they had. Programs may still set and read them. */

/** Retired tunables of a classic peer. They have no effect. */
export const retiredOfClassicPeer = {
  probeTimeoutMs: 3_000,
  silencesMax: 3,
  exchangeTimeoutMs: 3_000,
  neighborsMax: 4,
  neighborsWanted: 2,
  neighborsInNeedMax: 8,
  refusalMemoryMs: 30_000,
  absenceMemoryMs: 8_000,
  outboxMax: 1_000,
  listMax: 10_000,
};

/** Retired tunables of a peer. They have no effect, except those in {@link renamedTunables}. */
export const retiredOfPeer = {
  overlay: {
    walkLength: 6,
    passiveWalkLength: 3,
    shuffleIntervalMs: 10_000,
    shuffleActiveCount: 3,
    shufflePassiveCount: 4,
    shufflesPerVisit: 6,
    handshakeTimeoutMs: 3_000,
    greetingsMax: 128,
    dialsMax: 16,
    searchesMax: 2,
    refusalsMax: 4,
    retryMinMs: 500,
    retryMaxMs: 60_000,
    retryAloneMaxMs: 8_000,
    lostMax: 8,
    recallsMax: 100,
    recallMinMs: 1_000,
    recallMaxMs: 60_000,
    mixMinMs: 10_000,
    mixMaxMs: 21_600_000,
  },
  broadcast: {
    announceFirstBytes: 16_384,
    borrowHopsMax: 3,
    spareHopsMax: 3,
    ownTreeShare: 0.2,
    treeDelayMs: 1_000,
    treeHoldMs: 250,
    treeRestMs: 8_000,
    treeLifeMs: 1_800_000,
    treesMax: 1_024,
    ihaveIntervalMs: 250,
    unrestMs: 10_000,
    ihaveCalmIntervalMs: 8_000,
    ihavePauseMs: 100,
    announcementsMax: 1_024,
    graftDelayMs: 300,
    graftDelayMaxMs: 2_000,
    graftRetryMs: 400,
    largeRetryMs: 5_000,
    missingMax: 10_000,
  },
  history: { holesMax: 250, originsMax: 20_000 },
  reconcile: {
    listedLivesMax: 4,
    wantDelayMs: 300,
    wantRetryMs: 1_000,
    lackingLivesMax: 20_000,
    openWantsMax: 2_048,
    goneAfterMs: 1_000,
    newsDelayMs: 150,
    repairMaxBytes: 262_144,
    askedRangesMax: 8_192,
    listedMaxBytes: 4_194_304,
  },
  links: { deafMaxMs: 6_000 },
  directory: {
    compareIntervalMs: 2_000,
    forgetAfterMs: 600_000,
    checksMax: 16,
    indirectProbesMax: 3,
    sweepMinIntervalMs: 250,
    refusedAccusersMin: 2,
    silentAccusersMin: 3,
    suspicionMaxMs: 30_000,
    probationPoints: 6,
    deafProbationMs: 30_000,
  },
  publish: { askAllAfterMs: 250, waitingMaxBytes: 16_777_216 },
  registration: {
    seedsMax: 64,
    asksMax: 4,
    seedDialTimeoutMs: 3_000,
    seedHelloTimeoutMs: 2_000,
    seedAnswerTimeoutMs: 3_000,
    seedRetryMinMs: 500,
    seedRetryMaxMs: 15_000,
    classicMemoryMinMs: 5_000,
    classicMemoryMaxMs: 600_000,
    leaseMinMs: 3_000,
    leaseMaxMs: 3_600_000,
  },
  classic: {
    ...retiredOfClassicPeer,
    probeIntervalMs: 13_000,
    renewIntervalMs: 10_000,
    retryMinMs: 1_000,
    retryMaxMs: 600_000,
    seenMax: 10_000,
  },
};

/** Retired tunables of a seed. They have no effect. */
export const retiredOfSeed = {
  reportedSilencesMax: 2,
  leaseSilencesMax: 3,
  leaseCheckIntervalMs: 250,
  checksMax: 64,
  reportsMax: 1_000,
  maxListBytes: 10_240,
  sampleMax: 64,
  renewalSampleMax: 8,
  classicSampleMax: 32,
};

/** Tunables of a peer that were renamed. Setting the old name sets the new one. */
export const renamedTunables = [
  { from: ["links", "deafMaxMs"], to: ["links", "unresponsiveMaxMs"] },
  { from: ["directory", "deafProbationMs"], to: ["directory", "flapDampingMs"] },
  { from: ["directory", "compareIntervalMs"], to: ["reconcile", "reconcileIntervalMs"] },
] as const;

/** Any of the retired tunables of a peer. */
export type RetiredTuning = {
  readonly [Part in keyof typeof retiredOfPeer]?: Readonly<Partial<(typeof retiredOfPeer)[Part]>>;
};
