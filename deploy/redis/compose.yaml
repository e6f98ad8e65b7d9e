# Two programs that speak Redis, each with a peer as its sidecar. Once before the first start:
#
#   docker build -t hearsay:0.4.0 .
#   (umask 077; docker run --rm hearsay:0.4.0 secret > deploy/secret.txt); sudo chown 1000 deploy/secret.txt
#   docker compose -f deploy/redis/compose.yaml up
#
# A program shares the network of its peer, so the Redis port stays on loopback. Replace `listener` and `teller`.
x-peer: &peer
  image: hearsay:0.4.0
  command: [peer, --port=7946, --redis=6379, --secret-file=/run/secrets/hearsay, --http=8080]
  environment:
    # One name for each deployment, so that two deployments never merge.
    HEARSAY_NETWORK: example-redis
    HEARSAY_PEERS: listener-peer:7946,teller-peer:7946
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  secrets: [hearsay]
  healthcheck:
    test: [CMD, node, -e, "fetch('http://127.0.0.1:8080/readyz').then(({ ok }) => process.exit(ok ? 0 : 1))"]
    interval: 5s

services:
  listener-peer: *peer
  listener:
    image: redis:7-alpine
    command: [redis-cli, -u, "redis://127.0.0.1:6379", subscribe, news]
    restart: unless-stopped
    network_mode: service:listener-peer
    depends_on:
      listener-peer: { condition: service_healthy }

  teller-peer: *peer
  teller:
    image: redis:7-alpine
    command: [redis-cli, -u, "redis://127.0.0.1:6379", -r, "-1", -i, "1", publish, news, hello]
    restart: unless-stopped
    network_mode: service:teller-peer
    depends_on:
      teller-peer: { condition: service_healthy }

secrets:
  hearsay:
    file: ../secret.txt
