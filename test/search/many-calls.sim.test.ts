import { testCallGuarantees } from "../api/calls/guarantees.js";

testCallGuarantees(10_000);
