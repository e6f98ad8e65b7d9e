/** The topics that one subscription or listener reads. */

import { checkTopic } from "../topics/topic.ts";
import { globPrefix } from "./glob.ts";
import { GlobIndex } from "./glob-index.ts";

/**
 * How a subscribed name is matched against topics:
 *
 * - `prefix`: a `*` at the end stands for any text, as in `config/*`. Anywhere else, it is literal.
 * - `glob`: the patterns of Redis, with `*`, `?`, `[a-z]` and `\` anywhere, as in `user:*:updated`. `?` and a set match
 *   one byte. Start with a literal prefix: other peers know only that part, and send everything under it. A glob
 *   without any literal part is tested against every message.
 *   `[^a]` negates a set, and `\` escapes the next character.
 * - `exact`: no character has a special meaning. For names that come from users.
 */
export type TopicMatch = "prefix" | "glob" | "exact";

/** The values of {@link TopicMatch}. */
export const topicMatches: readonly TopicMatch[] = ["prefix", "glob", "exact"];

/** Matches topics against a list of exact names, prefixes or globs. */
export class TopicFilter {
  readonly names: readonly string[];
  /** A matching topic is one of `topics`, begins with one of `prefixes`, or matches one of `globs`. */
  readonly topics = new Set<string>();
  readonly prefixes = new Set<string>();
  readonly globs = new Set<string>();
  /** Whether {@link interests} match exactly the filter's topics, and not a superset. */
  readonly isExact: boolean;
  readonly #prefixLengths: readonly number[];
  /** Built lazily, because most filters never need it: live messages are matched by `SubscriptionIndex`. */
  #globIndex: GlobIndex<string> | undefined;

  /** @throws HearsayError `bad-topic` */
  constructor(names: readonly string[], match: TopicMatch = "prefix") {
    this.names = names;
    for (const name of names) {
      checkTopic(name);
      if (match === "glob" && /[*?[\\]/.test(name)) this.globs.add(name);
      else if (match === "prefix" && name.endsWith("*")) this.prefixes.add(name.slice(0, -1));
      else this.topics.add(name);
    }
    this.isExact = match === "prefix" || (this.globs.size === 0 && !names.some((name) => name.endsWith("*")));
    this.#prefixLengths = [...new Set(Array.from(this.prefixes, ({ length }) => length))];
  }

  /** The filter in the core's syntax, which has only exact topics and `prefix*`. A glob is widened to its prefix. */
  get interests(): string[] {
    const prefixes = new Set([...this.prefixes, ...Array.from(this.globs, globPrefix)]);
    return [...this.topics, ...Array.from(prefixes, (prefix) => `${prefix}*`)];
  }

  matches(topic: string): boolean {
    if (this.topics.has(topic)) return true;
    if (this.globs.size === 0) return this.#prefixLengths.some((length) => this.prefixes.has(topic.slice(0, length)));
    return this.#globsMatching(topic).length > 0;
  }

  /** Those of {@link prefixes} and {@link globs} that match a topic. */
  patternsMatching(topic: string): { prefixes: readonly string[]; globs: readonly string[] } {
    const beginnings = this.#prefixLengths.map((length) => topic.slice(0, length));
    return { prefixes: beginnings.filter((one) => this.prefixes.has(one)), globs: this.#globsMatching(topic) };
  }

  #globsMatching(topic: string): readonly string[] {
    if (this.globs.size === 0) return [];
    if (this.#globIndex === undefined) {
      this.#globIndex = new GlobIndex();
      for (const glob of this.globs) this.#globIndex.add(glob, glob);
    }
    return this.#globIndex.find(topic);
  }
}
