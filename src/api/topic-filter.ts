/** The topics that one subscription or listener reads. */
import { globMatcher, globPrefix } from "./glob.js";
import { checkTopic } from "./topic.js";

/**
 * How a name stands for topics:
 *
 * - `prefix`: a `*` at the end stands for any text, as in `config/*`.
 * - `glob`: the patterns of Redis, with `*`, `?`, `[a-z]` and `\` anywhere, as in `user:*:updated`.
 * - `exact`: no character has a special meaning. For names that come from users.
 */
export type TopicMatch = "prefix" | "glob" | "exact";

/** The values of {@link TopicMatch}. */
export const topicMatches: readonly TopicMatch[] = ["prefix", "glob", "exact"];

/** Some names, and the topics that they stand for. */
export class TopicFilter {
  readonly names: readonly string[];
  /** Every matching topic is one of `topics`, or begins with one of `prefixes`. */
  readonly topics = new Set<string>();
  readonly prefixes = new Set<string>();
  /** Whether there is one topic or prefix, and nothing more to compare. */
  readonly isSimple: boolean;
  /** Whether {@link interests} stand for no other topics than the filter. */
  readonly isExact: boolean;
  readonly #patterns: ((topic: string) => boolean)[] = [];

  /** @throws HearsayError `bad-topic` */
  constructor(names: readonly string[], match: TopicMatch = "prefix") {
    this.names = names;
    for (const name of names) {
      checkTopic(name);
      if (match === "glob" && /[*?[\\]/.test(name)) {
        this.prefixes.add(globPrefix(name));
        this.#patterns.push(globMatcher(name));
      } else if (match === "prefix" && name.endsWith("*")) {
        const prefix = name.slice(0, -1);
        this.prefixes.add(prefix);
        this.#patterns.push((topic) => topic.startsWith(prefix));
      } else this.topics.add(name);
    }
    this.isExact = match === "prefix" || (this.prefixes.size === 0 && !names.some((name) => name.endsWith("*")));
    this.isSimple = names.length === 1 && (match !== "glob" || this.prefixes.size === 0);
  }

  /** As the core names them: a prefix ends with `*`. They may stand for more topics than the filter. */
  get interests(): string[] {
    return [...this.topics, ...Array.from(this.prefixes, (prefix) => `${prefix}*`)];
  }

  matches(topic: string): boolean {
    return this.topics.has(topic) || this.#patterns.some((matches) => matches(topic));
  }
}
