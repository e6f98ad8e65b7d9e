/** What the programs of the recipes and the adapters print, by their paths in `examples/`. */
export const exampleOutputs: Record<string, string> = {
  "recipes/cpu-heavy-job.ts": "78498 primes below 1000000\n",
  "recipes/outbox.ts": "receipt for { order: 42 }\n",
  "recipes/webhook.ts": "attempt 1: 503\nattempt 2: 429\nattempt 2: 200\n",
  "adapters/bentocache.mjs": "Ann\nBob\n",
  "adapters/crossws.mjs": "from the first server\n",
  "adapters/graphql.mjs": "{ posted: { id: 2 } } { posted: { id: 3 } }\n",
  "adapters/mqemitter.mjs": "doors/7 is open\n",
  "adapters/cacheable.mjs": "the other cache has Ann\n",
};
