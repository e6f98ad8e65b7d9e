import { testCallGuarantees } from "./guarantees.ts";

testCallGuarantees(1_000);
