/**
 * The tunables' defaults and types as the package exports them: with the retired names, which programs for version 0.1
 * read. These names are not enumerable, so a copy of the defaults causes no deprecation warning.
 */
import { type ClassicPeerConfig as ClassicNow, classicPeerDefaults as classicNow } from "../../core/classic.js";
import { type PeerConfig as PeerNow, peerDefaults as peerNow, presets as presetsNow } from "../../core/config.js";
import { type RetiredTuning, retiredOfClassicPeer, retiredOfPeer, retiredOfSeed } from "../../core/retired-tunables.js";
import { type SeedConfig as SeedNow, seedDefaults as seedNow } from "../../seed/seed-core.js";

/** How a peer behaves. The optional settings are deprecated. */
export type PeerConfig = PeerNow & RetiredTuning;

/** How a seed behaves. The optional settings are deprecated. */
export type SeedConfig = SeedNow & Partial<typeof retiredOfSeed>;

/** How a classic peer behaves. The optional settings are deprecated. */
export type ClassicPeerConfig = ClassicNow & Partial<typeof retiredOfClassicPeer>;

/**
 * The default settings, which suit machines near each other. `docs/performance.md` lists the tested network sizes.
 * Deprecated settings can be read here and on the other defaults, but are not enumerable.
 */
export const peerDefaults: PeerNow & typeof retiredOfPeer = withHidden(peerNow, retiredOfPeer);

/** The settings of a seed without `config`. */
export const seedDefaults: SeedNow & typeof retiredOfSeed = withHidden(seedNow, retiredOfSeed);

/** The settings of a classic peer without `config`. */
export const classicPeerDefaults: ClassicNow & typeof retiredOfClassicPeer = withHidden(
  classicNow,
  retiredOfClassicPeer,
);

const retiredOfPresets = {
  wan: { links: { deafMaxMs: 20_000 } },
  local: { links: { deafMaxMs: 3_000 } },
  classic: { links: { deafMaxMs: 120_000 }, directory: { sweepMinIntervalMs: 1_000 } },
};

/**
 * Settings for kinds of networks, as changes to the defaults. They differ mainly in how long an answer may take.
 *
 * - `lan`: a local network or data center. It changes nothing.
 * - `wan`: machines anywhere on Earth, or lossy links.
 * - `local`: a single machine.
 * - `classic`: the timing of classic peers, which probe every 13 s and give up after three misses.
 */
export const presets: typeof presetsNow & typeof retiredOfPresets = withHidden(presetsNow, retiredOfPresets);

function withHidden<Shown extends object, Hidden extends object>(shown: Shown, hidden: Hidden): Shown & Hidden {
  const all = { ...shown } as Record<string, object>;
  for (const [name, value] of Object.entries(hidden)) {
    const part = all[name];
    if (part === undefined) Object.defineProperty(all, name, { value });
    else all[name] = withHidden(part, value);
  }
  return all as Shown & Hidden;
}
