# Builds the Dockerfile, and runs deploy/app/compose.yaml under Podman. Started by .ci/platforms.
source .ci/platform-checks/common.sh
ip link set lo up

# The host's own images, containers and networks stay untouched.
export CONTAINERS_CONF=$work/containers.conf CONTAINERS_STORAGE_CONF=$work/storage.conf
cat > "$CONTAINERS_CONF" << END
[containers]
default_ulimits = []
log_driver = "k8s-file"
[network]
network_backend = "netavark"
network_config_dir = "$work/networks"
[engine]
runtime = "runc"
cgroup_manager = "cgroupfs"
events_logger = "none"
tmp_dir = "$work/podman"
END
cat > "$CONTAINERS_STORAGE_CONF" << END
[storage]
driver = "overlay"
graphroot = "$work/storage"
runroot = "$work/run"
END

# A relative parent stays below the caller's cgroup, and so within its limits.
cgroup=hearsay-platforms-$$
limits=(--pull=never --cgroups=no-conmon --cgroup-parent "$cgroup" --memory 256m --memory-swap 256m)
api=shop_api_1 worker=shop_worker_1

clean_up() {
  [ $? -eq 0 ] || for one in $api $worker; do podman logs --tail 20 $one || true; done
  podman rm --all --force --time 0 > /dev/null || true
  find /sys/fs/cgroup -depth -type d -name "$cgroup" -delete
}
trap clean_up EXIT

compose() {
  podman-compose -p shop -f deploy/app/compose.yaml --podman-run-args="${limits[*]}" "$@" > "$work/compose.log" 2>&1 ||
    { cat "$work/compose.log" && return 1; }
}
worker_log() { podman logs $worker; }
has_started() { podman logs "$1" | grep "running as"; }

base=docker.io/library/$(awk '$1 == "FROM" { print $2; exit }' Dockerfile)
tar -C "$cache/tree" -c . | podman import --quiet --change "ENV PATH=/usr/local/bin:/usr/bin:/bin" \
  --change "ENV npm_config_offline=true" --change "ENV npm_config_registry=$(npm config get registry)" - "$base"
podman run --rm "${limits[@]}" "$base" true || skip

echo "The Dockerfile builds"
image=$(awk '$1 == "image:" { print $2 }' deploy/app/compose.yaml)
buildah bud --quiet --isolation chroot --pull-never --ulimit nofile=4096:4096 --volume "$cache/npm:/root/.npm" --tag "$image" .

echo "The worker runs the jobs of the API, in 256 MiB"
compose up -d
add_jobs first
await has_run first
podman exec $api hearsay queue status mail
[ "$(podman exec $api node -p 'process.constrainedMemory() / 2 ** 20')" = 256 ]

echo "Another container reaches the holder on the short path"
podman run --rm --interactive "${limits[@]}" --volume shop_data:/var/lib/hearsay --network shop_default \
  --env HEARSAY_DATA_DIR=/var/lib/hearsay --env HEARSAY_LISTEN=0.0.0.0 \
  --entrypoint node "$image" --input-type=module < .ci/platform-checks/short-path.mjs

echo "Jobs survive the kill of either container"
podman kill $worker
add_jobs killed
podman kill $api
podman wait $api $worker
podman start $worker
await has_run killed
podman start $api
add_jobs restarted
await has_run restarted

echo "A full queue survives a kill, and new containers"
podman stop --time 60 $worker
add_jobs first-of-many
stored=$(podman run --rm --interactive "${limits[@]}" --volume shop_data:/var/lib/hearsay --network shop_default \
  --env HEARSAY_DATA_DIR=/var/lib/hearsay --env HEARSAY_LISTEN=0.0.0.0 \
  --entrypoint node "$image" --input-type=module < .ci/platform-checks/fill.mjs)
[ "$stored" -gt 0 ]
[ "$(podman inspect --format '{{.RestartCount}}' $api)" = 0 ]
podman kill $api
compose down
compose up -d api
await has_started $api
podman exec $api hearsay queue status mail | tr -d , | grep -E "^waiting +$((stored + 20))$"
compose up -d worker
await has_run first-of-many

echo "Both stop gracefully, and neither has run out of memory"
podman stop --time 60 $api $worker
[ "$(podman inspect --format '{{.State.ExitCode}} {{.State.OOMKilled}} {{.RestartCount}}' $api $worker | sort -u)" = "0 false 0" ]

echo "A bind mount that belongs to root is refused with the remedy"
mkdir -m 755 "$work/of-root"
refusal=$(podman run --rm "${limits[@]}" --volume "$work/of-root:/data" --env HEARSAY_DATA_DIR=/data \
  --entrypoint node "$image" example/shop.mjs worker 2>&1) && code=0 || code=$?
[ "$code" -ne 0 ]
grep "chown 1000" <<< "$refusal"
