/** With these costs a join takes about as long as that of real processes, whose caches are cold at each turn. */
export const twoSlowCores = { cores: 2, costs: { handshakeMs: 8, verifyMs: 0.5, frameMs: 0.15 } };
