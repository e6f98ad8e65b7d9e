/** One seed among scripted peers. */
import { type Address, splitAddress } from "../../../src/protocol/core/model/address.ts";
import { seededRandom } from "../../../src/protocol/core/random.ts";
import { SeedCore, type SeedEvent, seedDefaults } from "../../../src/protocol/seed/seed-core.ts";
import { seedAddress } from "../../support/core/world.ts";
import { idOf } from "../../support/numbered.ts";
import { type Conduct, ScriptedDriver } from "../classic/scripted-driver.ts";
import { peerAddress } from "./registering-peers.ts";

const reporter = peerAddress(9_999);

export class ScriptedSeed extends ScriptedDriver<SeedCore, SeedEvent> {
  constructor() {
    const self = { contact: { id: idOf(0), address: seedAddress(0) }, epoch: 1, network: "test" };
    super((effects) => new SeedCore(self, seedDefaults, seededRandom(1), effects));
    this.localIp = splitAddress(seedAddress(0)).ip;
  }

  register(address: Address, conduct: Conduct): this {
    this.conduct.set(address, conduct);
    this.say(address, { type: "registration", address });
    return this;
  }

  report(dead: Address): this {
    const reporterIp = splitAddress(reporter).ip;
    this.say(reporter, { type: "death-report", dead, timestamp: "1700000000.5", reporterIp });
    return this;
  }
}
