import { testRandomCalls } from "../integrations/bullmq/random-calls.js";

testRandomCalls(9, 100);
