import { testCallGuarantees } from "../peer/api/calls/guarantees.ts";

testCallGuarantees(10_000);
