# What the checks of .ci/platforms share.
set -Eeuo pipefail
trap 'echo "failed in ${BASH_SOURCE[0]}, line $LINENO: $BASH_COMMAND" >&2' ERR

# Ends a check whose platform can't even run `true` on this host.
skip() { exit 77; }

# Waits until a command succeeds. The limit only ends a hang.
await() {
  local deadline=$((SECONDS + 300))
  until "$@" > /dev/null 2>&1; do
    [ "$SECONDS" -lt "$deadline" ] || { echo "not in time: $*" >&2 && return 1; }
    sleep 1
  done
}

# Adds the jobs PREFIX1 to PREFIX20 through the API of deploy/app/shop.mjs. Each must be accepted.
add_jobs() {
  await curl --noproxy '*' --silent --max-time 10 http://127.0.0.1:3000/
  curl --noproxy '*' --silent --show-error --fail --fail-early --max-time 120 -X POST "http://127.0.0.1:3000/mail/$1[1-20]"
}

# Whether the caller's `worker_log` shows all 20 jobs with a prefix.
has_run() {
  [ "$(worker_log | grep -o "sent mail to $1[0-9]*" | sort -u | wc -l)" -eq 20 ]
}
