import { testIsolation } from "../protocol/core/directory/isolation.js";

testIsolation(24);
