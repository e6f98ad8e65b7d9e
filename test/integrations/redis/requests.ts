/** Random requests, for a comparison with a real Redis. */
import { type Random, seededRandom } from "../../../src/protocol/core/random.ts";
import { request } from "./wire-client.ts";

export class Dice {
  readonly #random: Random;

  constructor(randomSeed: number) {
    this.#random = seededRandom(randomSeed);
  }

  below(limit: number): number {
    return this.#random.below(limit);
  }

  pick<Item>(items: ArrayLike<Item>): Item {
    return items[this.below(items.length)]!;
  }

  list<Item>(count: number, make: () => Item): Item[] {
    return Array.from({ length: count }, make);
  }

  text(letters: string, lengthMax: number): string {
    return this.list(this.below(lengthMax + 1), () => this.pick(letters)).join("");
  }
}

/** A pipeline of one client. */
export interface Step {
  readonly client: number;
  readonly bytes: string;
}

const channels = ["a", "b", "ab", "a*", "", "classic", "$redis/shard", "\xff\0\r\n", "\xc3\xa9", "n".repeat(300)];
const patterns = ["*", "a*", "?", "[a-b]", "[^a]*", "a\\*", "", "\xff*", "*s*"];

/** Requests whose replies depend on no subscription. */
const plain = [
  "PING|PING x|PING a b|ECHO x|ECHO|SELECT 9|SELECT 16|SELECT x|SELECT 4294967296|ROLE|UNWATCH|FLUSHALL|FLUSHDB x",
  "CLIENT SETNAME ann|CLIENT SETNAME a\xe9|CLIENT GETNAME|CLIENT|CLIENT nope|CLIENT REPLY maybe|CLIENT NO-EVICT on",
  "CLIENT KILL ID 999999|CLIENT KILL TYPE x|CLIENT LIST TYPE master|CLIENT LIST ID x|CONFIG GET save|CONFIG GET",
  "AUTH x|AUTH default x|AUTH ann x|AUTH a b c|HELLO|HELLO 4|HELLO x|HELLO 2 nope|INFO nope|COMMAND INFO nope",
  "PUBSUB|PUBSUB nope|PUBSUB NUMPAT|PUBSUB NUMPAT x|PUBSUB CHANNELS a b|PUBLISH a|SUBSCRIBE|EXEC|EXEC x|DISCARD",
].flatMap((line) => line.split("|").map((words) => words.split(" ")));

/**
 * Pipelines of three clients. Only client 0 publishes, and it never subscribes: Redis 7.0 and 7.2 differ in where a
 * client's own message goes.
 */
export function steps(dice: Dice, protocol: 2 | 3): Step[] {
  const some = (names: readonly string[]) => dice.list(1 + dice.below(3), () => dice.pick(names));
  const payload = () => dice.text("ab\0\r\n\xff$*", 8) + "p".repeat(dice.pick([0, 0, 0, 0, 0, 0, 0, 20_000]));
  const asking = [
    () => dice.pick(plain),
    () => dice.pick(plain),
    () => ["PUBSUB", dice.pick(["NUMSUB", "SHARDNUMSUB"]), ...some(channels).slice(dice.below(2))],
    () => ["PUBSUB", dice.pick(["CHANNELS", "SHARDCHANNELS"]), dice.pick(["a", "a\\*", "n*", "\xff*", ""])],
    () => ["nope", ...dice.list(dice.below(4), () => dice.pick(channels))],
  ];
  const publishing = [() => [dice.pick(["PUBLISH", "PUBLISH", "SPUBLISH"]), dice.pick(channels), payload()]];
  const subscribing = [
    () => [dice.pick(["SUBSCRIBE", "SUBSCRIBE", "SSUBSCRIBE", "UNSUBSCRIBE", "SUNSUBSCRIBE"]), ...some(channels)],
    () => [dice.pick(["PSUBSCRIBE", "PSUBSCRIBE", "PUNSUBSCRIBE"]), ...some(patterns)],
  ];
  const hello = request("HELLO", `${protocol}`);

  const pipelineOf = (client: number): string => {
    const own = client === 0 ? publishing : subscribing;
    const one = () => written(dice, dice.pick(dice.pick([own, own, asking]))());
    const several = () => dice.list(1 + dice.below(4), one).join("");
    // Without arguments, Redis confirms unsubscribes in hash table order. So leave at most one name of each kind for
    // that.
    const leaving = (prefix: string, names: readonly string[]) =>
      request(`${prefix}UNSUBSCRIBE`, ...names.slice(1)) + request(`${prefix}UNSUBSCRIBE`);
    return dice.pick([
      several,
      several,
      several,
      several,
      () => request("MULTI") + several() + request(dice.pick(["EXEC", "EXEC", "EXEC", "DISCARD", "MULTI", "RESET"])),
      () => request("DISCARD") + request("CLIENT", "REPLY", "SKIP") + dice.pick(["", "\r\n"]) + several(),
      () => `${request("RESET") + hello + request("CLIENT", "REPLY", "OFF") + several() + request("RESET")}${hello}`,
      () => dice.pick([leaving("", channels), leaving("S", channels), leaving("P", patterns)]),
    ])();
  };
  const script = dice.list(40, () => dice.below(3)).map((client) => ({ client, bytes: pipelineOf(client) }));
  return [...[0, 1, 2].map((client) => ({ client, bytes: hello })), ...script];
}

/** Encodes a request with random letter case, and sometimes as an inline command. */
function written(dice: Dice, [name = "", ...rest]: readonly string[]): string {
  const words = [dice.pick([name, name.toLowerCase(), name[0] + name.slice(1).toLowerCase()]), ...rest];
  if (dice.below(5) > 0) return request(...words);
  const hex = (letter: string) => `\\x${letter.charCodeAt(0).toString(16).padStart(2, "0")}`;
  const quoted = (word: string) => (/^\w+$/.test(word) ? word : `"${word.replace(/\W/g, hex)}"`);
  return words.map(quoted).join(" ") + dice.pick(["\r\n", "\n", " \r\n"]);
}
