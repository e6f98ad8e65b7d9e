import { testCallGuarantees } from "../peer/api/calls/guarantees.js";

testCallGuarantees(10_000);
