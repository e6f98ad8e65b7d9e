# Two programs that speak Redis, each with a peer as its sidecar. Once before the first start:
#
#   docker build -t hearsay:3.0.0 .
#   (umask 077; docker run --rm hearsay:3.0.0 secret > ~/compose-secret.txt); sudo chown 1000 ~/compose-secret.txt
#   (umask 077; docker run --rm hearsay:3.0.0 secret > ~/compose-http-token.txt); sudo chown 1000 ~/compose-http-token.txt
#   docker compose -f deploy/redis/compose.yaml up
#
# Replace `listener` and `teller`. A program and its peer share a network namespace, so the Redis port stays on loopback.
# A third container holds that namespace, as in a pod. If the peer held it, its restart would cut the program off.
# A program's `ports` and `networks` belong to that container too.
x-pod: &pod
  image: hearsay:3.0.0
  expose: [7946/tcp, 7946/udp]
  entrypoint: [sleep, infinity]
  init: true
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-peer: &peer
  image: hearsay:3.0.0
  # Only the program shares the peer's loopback interface, so the Redis port needs no password.
  command: [peer, --port=7946, --redis=6379, --redis-insecure, --http=7947]
  environment:
    # One name for each deployment, so that two deployments never merge.
    HEARSAY_NETWORK: example-redis
    HEARSAY_PEERS: listener-pod:7946,teller-pod:7946
    HEARSAY_SECRET_FILE: /run/secrets/hearsay
    # Without a token, the peer would generate one, and print it to the container's log.
    HEARSAY_HTTP_TOKEN_FILE: /run/secrets/http-token
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  secrets: [hearsay, http-token]
  # Not /readyz: that needs another peer. Commands wait at the Redis port until the peer has joined.
  healthcheck:
    test: [CMD, node, -e, "fetch('http://127.0.0.1:7947/healthz').then(({ ok }) => process.exit(ok ? 0 : 1))"]
    interval: 5s

services:
  listener-pod: *pod
  listener-peer:
    <<: *peer
    network_mode: service:listener-pod
  listener:
    image: redis:7-alpine
    command: [redis-cli, -u, "redis://127.0.0.1:6379", subscribe, news]
    restart: unless-stopped
    network_mode: service:listener-pod
    depends_on:
      listener-peer: { condition: service_healthy }

  teller-pod: *pod
  teller-peer:
    <<: *peer
    network_mode: service:teller-pod
  teller:
    image: redis:7-alpine
    command: [redis-cli, -u, "redis://127.0.0.1:6379", -r, "-1", -i, "1", publish, news, hello]
    restart: unless-stopped
    network_mode: service:teller-pod
    depends_on:
      teller-peer: { condition: service_healthy }

secrets:
  hearsay:
    file: ${HOME}/compose-secret.txt
  http-token:
    file: ${HOME}/compose-http-token.txt
