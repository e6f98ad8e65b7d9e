import { testRandomCalls } from "../integrations/bullmq/random-calls.ts";

testRandomCalls(9, 100);
