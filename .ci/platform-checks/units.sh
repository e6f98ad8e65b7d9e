# Boots Debian with the units of deploy/systemd and of the manual. Started by .ci/platforms.
source .ci/platform-checks/common.sh

root=$work/machine
cp -a "$cache/tree" "$root"
machine=(systemd-nspawn --quiet --directory "$root" --private-network --register=no --keep-unit --link-journal=no
  --resolv-conf=off --console=read-only)
"${machine[@]}" true || skip

units=$root/etc/systemd/system
package=/usr/local/lib/node_modules/hearsay
cp -a "$work/installed/." "$root/usr/local/"
cp "$root$package"/deploy/systemd/*.service "$units"
cp -r .ci/platform-checks "$root/checks"
for role in api worker; do
  sed -n '/^```ini$/,/^```$/{/^```/!p}' docs/operate/deploy.md |
    sed "s|/opt/shop/main.js|$package/deploy/app/shop.mjs $role|" > "$units/shop-$role.service"
done
cat > "$units/checks.service" << END
[Unit]
Wants=dbus.service
SuccessAction=poweroff
FailureAction=poweroff
[Service]
ExecStart=bash /checks/units-inside.sh
StandardOutput=append:/checks/log
END

timeout 1800 "${machine[@]}" --boot -- systemd.unit=checks.service > "$work/console.log" || tail "$work/console.log"
cat "$root/checks/log"
[ -f "$root/checks/passed" ]
