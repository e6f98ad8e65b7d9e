/**
 * The loop that makes a failing input smaller while it keeps failing. This is delta debugging (Zeller, Hildebrandt,
 * *Simplifying and isolating failure-inducing input*, 2002). The shrinkers of scenarios, of the checker's plans and of
 * the programs that are compared with Redis differ only in their passes.
 */

/** What a pass sees of the search. */
export interface Reduction<Input> {
  /** The smallest failing input so far. */
  readonly smallest: Input;
  /** Runs a candidate, which becomes {@link smallest} if it fails. Once the runs are used up, none does. */
  attempt(candidate: Input): Promise<boolean>;
}

/** One way of making an input smaller. */
export type Pass<Input> = (reduction: Reduction<Input>) => Promise<void>;

/** What to reduce, and how. */
export interface ReduceOptions<Input> {
  /** Runs an input, and returns whether it still shows the failure. */
  readonly fails: (input: Input) => boolean | Promise<boolean>;
  readonly passes: readonly Pass<Input>[];
  readonly runsMax: number;
  /** Called for each smaller input that still fails, with the number of runs so far. */
  readonly progress?: ((smaller: Input, runs: number) => void) | undefined;
}

/** Repeats the passes until none finds a smaller input, or the runs are used up. @returns the smallest input */
export async function reduce<Input>(first: Input, options: ReduceOptions<Input>): Promise<Input> {
  const { fails, passes, runsMax, progress } = options;
  let runs = 0;
  const reduction = {
    smallest: first,
    async attempt(candidate: Input): Promise<boolean> {
      if (runs >= runsMax) return false;
      runs++;
      if (!(await fails(candidate))) return false;
      reduction.smallest = candidate;
      progress?.(candidate, runs);
      return true;
    },
  };
  for (let before: Input | undefined; before !== reduction.smallest && runs < runsMax;) {
    before = reduction.smallest;
    for (const pass of passes) await pass(reduction);
  }
  return reduction.smallest;
}

/** A pass that drops halves of a list in the input, then quarters, and so on down to single items. */
export function droppingItems<Input, Item>(
  itemsOf: (input: Input) => readonly Item[],
  withItems: (input: Input, items: Item[]) => Input,
): Pass<Input> {
  return async (reduction) => {
    const items = (): readonly Item[] => itemsOf(reduction.smallest);
    for (let size = Math.ceil(items().length / 2); size >= 1; size = size === 1 ? 0 : Math.ceil(size / 2)) {
      for (let from = 0; from < items().length;) {
        const rest = items().filter((_item, index) => index < from || index >= from + size);
        if (!(await reduction.attempt(withItems(reduction.smallest, rest)))) from += size;
      }
    }
  };
}

/**
 * A pass that tries the simpler variants of the input in turn. After a success it lists them anew, and continues at the
 * same position. So a simplification that always has one position, and is undefined where it does not apply, is
 * repeated as long as it succeeds.
 */
export function tryingVariants<Input>(variantsOf: (input: Input) => Iterable<Input | undefined>): Pass<Input> {
  return async (reduction) => {
    for (let index = 0, variants = [...variantsOf(reduction.smallest)]; index < variants.length;) {
      const variant = variants[index];
      if (variant !== undefined && (await reduction.attempt(variant))) variants = [...variantsOf(variant)];
      else index++;
    }
  };
}
