#!/usr/bin/env bash
# Installs the programs that tests need: Debian's packages, and other runtimes and tools into $HEARSAY_RUNTIMES.
set -euo pipefail

has() { command -v "$1" > /dev/null; }

packages=()
# Network namespaces and NAT.
has ip && has nft && has socat || packages+=(iproute2 nftables socat)
has curl || packages+=(curl)
has chromium || packages+=(chromium fonts-dejavu-core)
has firefox-esr || packages+=(firefox-esr)
# It checks the units in deploy/.
has systemd-analyze || packages+=(systemd)
# A real Redis, and clients in other languages. Tests start their own servers, so the package with the service is left out.
has redis-server && /usr/bin/python3 -c 'import redis' 2> /dev/null && ruby -r redis -e '' 2> /dev/null ||
  packages+=(redis-tools python3-redis ruby ruby-redis)
# The same for PostgreSQL, whose package would otherwise create and start a database.
if ! compgen -G '/usr/lib/postgresql/*/bin/initdb' > /dev/null; then
  mkdir -p /etc/postgresql-common/createcluster.d
  echo 'create_main_cluster = false' > /etc/postgresql-common/createcluster.d/hearsay.conf
  packages+=(postgresql)
fi

if [ ${#packages[@]} -gt 0 ] || ! has promtool || ! has nginx; then
  apt-get update -q
  # Newer distributions have moved promtool from Prometheus's package to one of its own.
  if ! has promtool && apt-get install --simulate promtool &> /dev/null; then packages+=(promtool); fi
  apt-get install -y -q --no-install-recommends "${packages[@]}"
fi

# In Debian the server is a link to this program of redis-tools, which acts according to the name that it is called by.
has redis-server || ln -s /usr/bin/redis-check-rdb /usr/local/bin/redis-server

# Takes one program out of a package whose installation would start a service.
unpack() {
  local folder
  folder=$(mktemp -d)
  (cd "$folder" && apt-get download -q "$1" && dpkg -x "$1"_*.deb .)
  install "$folder/$2" /usr/local/bin/
}
has promtool || unpack prometheus usr/bin/promtool
# The dashboard is tested behind it.
has nginx || unpack nginx usr/sbin/nginx

# Bun and Deno are within the first two packages. The others check or install our package.
npm install --silent --ignore-scripts --prefix "$HEARSAY_RUNTIMES" \
  @oven/bun-linux-x64-baseline@1.4.5 @deno/linux-x64-glibc@2.9.11 \
  jest@30.5.2 publint@0.3.25 @arethetypeswrong/cli@0.18.6 typescript@5.6.3 webpack@5.114.6 \
  npm12@npm:npm@12.2.3 pnpm@12.32.0 yarn@1.22.22 @yarnpkg/cli-dist@4.19.0
