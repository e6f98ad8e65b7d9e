import { testRandomCalls } from "../bullmq/random-calls.js";

testRandomCalls(9, 100);
