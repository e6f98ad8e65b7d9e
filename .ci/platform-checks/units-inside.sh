# Runs within the machine that units.sh has booted.
source /checks/common.sh
trap '[ -f /checks/passed ] || journalctl --no-pager --lines 60' EXIT

worker_log() { journalctl --unit shop-worker --output cat; }
is_ready() { curl --silent --fail --max-time 10 "http://127.0.0.1:$1/readyz"; }
has_restarted() { [ "$(systemctl show --value --property NRestarts "$1")" = 1 ]; }
crash() {
  systemctl kill --kill-whom main --signal KILL "$1"
  await has_restarted "$1"
}
stop() {
  systemctl stop "$@"
  for unit; do [ "$(systemctl show --value --property Result "$unit")" = success ]; done
}

systemctl --version | sed -n 1p
echo "The manual's unit keeps an application's jobs through a crash"
useradd --system shop
systemctl start shop-api
add_jobs before
crash shop-api
systemctl start shop-worker
add_jobs after
await has_run before
await has_run after
runuser -u shop -- hearsay queue status mail --data-dir /var/lib/shop
stop shop-api shop-worker

echo "A seed, a peer and two replicas become ready"
install -d -m 700 /etc/hearsay
for file in secret http-token; do hearsay secret | install -m 600 /dev/stdin "/etc/hearsay/$file.txt"; done
printf 'HEARSAY_NETWORK=shop-production\nHEARSAY_SEEDS=127.0.0.1:5001\n' > /etc/hearsay/environment
# The second replica would be on another host.
sed 's/7948/7949/; s/8082/8083/; s/hearsay-queue$/hearsay-second/' /etc/systemd/system/hearsay-queue.service \
  > /etc/systemd/system/hearsay-second.service
systemctl daemon-reload
systemctl start hearsay-{seed,peer,queue,second}
for port in 8080 8081 8082 8083; do await is_ready $port; done

echo "The replicas keep their jobs when both crash"
install -d /etc/shop
{ cat /etc/hearsay/environment && echo "HEARSAY_DATA_DIR=" && echo "HEARSAY_SECRET=$(cat /etc/hearsay/secret.txt)"; } > /etc/shop/environment
systemctl start shop-api
add_jobs replicated
systemctl kill --kill-whom main --signal KILL hearsay-{queue,second}
for unit in hearsay-{queue,second}; do await has_restarted "$unit"; done
systemctl start shop-worker
await has_run replicated
stop shop-api shop-worker
stop hearsay-{seed,peer,queue,second}
touch /checks/passed
