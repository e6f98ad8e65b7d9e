# What `.ci/run`, `.ci/full` and `.ci/search` share. Source it from the root of the repository.
set -euo pipefail

results=$(mktemp -d)
touch "$results/steps"

# The last line is also printed if an installation ends the script early.
summarize() {
  local code=$?
  wait
  node .ci/summary.mjs "$results" "$SECONDS" "$code" || exit 1
}
trap summarize EXIT

# Runs a command under a name, and records its time and exit code. Steps may run in the background. A failure does not
# stop the others.
step() {
  local name=$1 began=$SECONDS code=0
  shift
  echo "==> $name"
  "$@" || code=$?
  printf '%s\t%s\t%s\n' "$name" "$((SECONDS - began))" "$code" >> "$results/steps"
}

# A step that runs an npm script of Vitest, and keeps its report for the summary. Further arguments go to Vitest.
test_step() {
  step "$1" npm run "$1" -- "${@:2}" --reporter=./test/support/brief-reporter.ts \
    --reporter=json --outputFile.json="$results/$1.json"
}

# Tests in network namespaces and in a browser are skipped where their programs are missing. Here they must run.
export HEARSAY_REQUIRE_NAMESPACES=1 HEARSAY_REQUIRE_BROWSER=1
HEARSAY_RUNTIMES=$(mktemp -d)
export HEARSAY_RUNTIMES

# A clone must also install where NODE_ENV is set for good, as in many containers. This is the only build.
install_project() {
  NODE_ENV=production npm ci
}

# Nothing can be checked without its programs, so a failed installation ends the script.
install_all() {
  step "install programs" bash .ci/install-programs.sh &
  step "install and build" install_project
  wait $!
  ! grep '^install' "$results/steps" | grep -v $'\t0$' > /dev/null
}

# The same random seed gives the same run, on Node.js and on Bun, which has another engine.
runs_repeat() {
  local here other
  here=$(node test/sim/hashes.mjs) || return
  other=$("$HEARSAY_RUNTIMES/node_modules/@oven/bun-linux-x64-baseline/bin/bun" test/sim/hashes.mjs) || return
  echo "$here"
  [ -n "$here" ] && [ "$here" = "$other" ]
}

# Runs this many plans from each range of seeds that has shards, zones or the rules of large networks.
check_special_seeds() {
  step "shard checker" npm run -s check -- --workload shards --runs "$1" --random-seed 1
  step "unhealthy shard checker" npm run -s check -- --workload shards --runs "$1" --random-seed 1000000
  step "suspended shard checker" npm run -s check -- --workload shards --runs "$1" --random-seed 2000000
  step "served shard checker" npm run -s check -- --workload shards --runs "$1" --random-seed 3000000
  step "locking shard checker" npm run -s check -- --workload shards --runs "$1" --random-seed 5000000
  step "zone checker" npm run -s check -- --runs "$1" --random-seed 900000
  step "slow zone checker" npm run -s check -- --runs "$1" --random-seed 910000
  # These plans lower the size from which a network counts as large.
  step "large network checker" npm run -s check -- --runs "$1" --random-seed 950000
  step "exit checker" npm run -s check -- --runs "$1" --random-seed 985000
}

# The checks outside Vitest. Most of them use one core, so they run in two series. The ranges of random seeds
# are fixed, so a failure means that the commit broke something. `.ci/search` draws fresh ones. The argument is passed
# to `check_special_seeds`.
check_sources_and_fixed_seeds() {
  {
    step site npm run -s site
    step swarm node lib/cli/main.js sim --swarm 30 --random-seed 1
    step "runs repeat" runs_repeat
    step "machine checker" npm run -s check -- --workload machines --runs 20 --random-seed 1
    step "store checker" npm run -s check -- --workload keys locks --runs 6 --random-seed 1
    # Only plans from this seed on have transactions and groups.
    step "transaction checker" npm run -s check -- --workload keys --runs 4 --random-seed 100001
    step stories npm run -s check -- --workload stories --runs 30 --random-seed 1
    step "sample of programs" npm run -s check -- --workload programs --sample
  } &
  step lint npm run -s lint
  step types npm run -s types
  # Planted bugs quote the sources, and only the search runs them, so a refactoring would break them unnoticed.
  step "planted bugs apply" npx vitest run test/search/planted/patches.test.ts
  step checker npm run -s check -- --runs 60 --random-seed 1
  step "queue checker" npm run -s check -- --workload queues --runs 100 --random-seed 1
  # Only plans from this seed on call `waitFor`.
  step "waitFor checker" npm run -s check -- --workload queues --runs 20 --random-seed 100000
  step "BullMQ checker" npm run -s check -- --workload bullmq --runs 30 --random-seed 1
  # Only plans from this seed on have flows.
  step "flow checker" npm run -s check -- --workload bullmq --runs 4 --random-seed 5000000
  step "directory checker" npm run -s check -- --workload directories --runs 30 --random-seed 1
  check_special_seeds "${1:-8}"
  # Without an argument, `wait` would succeed even if the series was killed before it recorded its steps.
  wait $!
}
