# Three seeds and five peers on one machine. For an application with queues, start from app/compose.yaml.
# Once before the first start:
#
#   docker build -t hearsay:3.0.0 .
#   (umask 077; docker run --rm hearsay:3.0.0 secret > ~/compose-secret.txt); sudo chown 1000 ~/compose-secret.txt
#   (umask 077; docker run --rm hearsay:3.0.0 secret > ~/compose-http-token.txt); sudo chown 1000 ~/compose-http-token.txt
#   docker compose -f deploy/compose.yaml up
x-hearsay: &hearsay
  image: hearsay:3.0.0
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  secrets: [hearsay, http-token]
  environment: &environment # One name for each deployment, so that two deployments never merge.
    HEARSAY_NETWORK: example-compose
    HEARSAY_SECRET_FILE: /run/secrets/hearsay
    HEARSAY_HTTP_TOKEN_FILE: /run/secrets/http-token
  healthcheck:
    test: [CMD, node, -e, "fetch('http://127.0.0.1:8080/readyz').then(({ ok }) => process.exit(ok ? 0 : 1))"]
    interval: 10s

x-seed: &seed
  <<: *hearsay
  command: [seed, --port=5001, --http=8080]

services:
  seed1: *seed
  seed2: *seed
  seed3: *seed
  peer:
    <<: *hearsay
    command: [peer, --port=7946, --subscribe=news, --http=8080]
    expose: [7946/tcp, 7946/udp]
    environment:
      <<: *environment
      # Empty, so that a program with a default directory stores no jobs in its container.
      HEARSAY_DATA_DIR: ""
      HEARSAY_SEEDS: seed1:5001,seed2:5001,seed3:5001
    deploy:
      replicas: 5

secrets:
  hearsay:
    file: ${HOME}/compose-secret.txt
  http-token:
    file: ${HOME}/compose-http-token.txt
