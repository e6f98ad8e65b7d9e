import { testIsolation } from "../core/directory/isolation.js";

testIsolation(24);
