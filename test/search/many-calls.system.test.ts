import { testFaultsDuringCalls } from "../environments/service-scenarios.js";

testFaultsDuringCalls(100_000);
