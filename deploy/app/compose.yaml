# An API and a worker that share their queues through a volume. They need no broker, address or secret.
#
#   docker build -t hearsay:3.0.0 .
#   docker compose -f deploy/app/compose.yaml up -d
#   curl -X POST http://127.0.0.1:3000/mail/ann
#   docker compose -f deploy/app/compose.yaml exec api hearsay queue status mail
#
# Replace the image and the entry points with your own. See docs/operate/one-machine.md.
x-app: &app
  image: hearsay:3.0.0
  environment:
    HEARSAY_DATA_DIR: /var/lib/hearsay
    # Each container has its own loopback interface. The directory's generated secret keeps others out.
    HEARSAY_LISTEN: 0.0.0.0
  # A new volume takes its owner from this directory in the image, so your image must create it for its user.
  volumes: ["data:/var/lib/hearsay"]
  restart: unless-stopped
  # Longer than the last requests and the drain timeout together. The default is 10s.
  stop_grace_period: 60s
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

services:
  api:
    <<: *app
    entrypoint: [node, /hearsay/example/shop.mjs, api]
    ports: ["127.0.0.1:3000:3000"]
  worker:
    <<: *app
    entrypoint: [node, /hearsay/example/shop.mjs, worker]

volumes:
  data:
