# The command `hearsay` in an image. Its programs need to write no files, so the file system can be read-only.
#
#   docker build -t hearsay .
#   docker run --read-only -p 5001:5001 -v "$HOME/secret.txt:/run/secrets/hearsay:ro" \
#     hearsay seed --port 5001 --secret-file /run/secrets/hearsay

FROM node:26-slim AS build
WORKDIR /build
COPY package.json package-lock.json .npmrc ./
RUN npm ci --ignore-scripts
COPY . .
RUN npm run build

FROM node:26-slim
ENV NODE_ENV=production
WORKDIR /hearsay
COPY package.json LICENSE ./
COPY --from=build /build/lib ./lib
COPY deploy/app/shop.mjs ./example/
RUN ln -s /hearsay/lib/cli/main.js /usr/local/bin/hearsay
# For --data-dir or HEARSAY_DATA_DIR. Docker gives a new volume the owner of the directory that it is mounted on, or else root.
RUN install -d -o 1000 -g 1000 -m 700 /var/lib/hearsay
# The image's user `node`. Kubernetes checks `runAsNonRoot` by number.
USER 1000
# There is no HEALTHCHECK: /readyz answers only where --http is given. deploy/compose.yaml and deploy/kubernetes ask it.
ENTRYPOINT ["hearsay"]
CMD ["--help"]
