import { testIsolation } from "../protocol/core/directory/isolation.ts";

testIsolation(24);
