import { testCallGuarantees } from "./guarantees.js";

testCallGuarantees(1_000);
