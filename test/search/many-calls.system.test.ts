import { testFaultsDuringCalls } from "../environments/service-scenarios.ts";

testFaultsDuringCalls(100_000);
