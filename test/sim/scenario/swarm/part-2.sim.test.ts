import { swarmPart } from "./part.js";

swarmPart(2);
