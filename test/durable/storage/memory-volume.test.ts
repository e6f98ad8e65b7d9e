import { MemoryVolume } from "../../../src/durable/storage/memory-volume.ts";
import { testContract } from "./contract.ts";

testContract(() => new MemoryVolume());
