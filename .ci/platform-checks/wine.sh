# Runs the Windows build of Node.js under Wine. Started by .ci/platforms.
source .ci/platform-checks/common.sh
ip link set lo up
HEARSAY_WINDOWS_NODE=$cache/windows/node.exe npx vitest run --mode system test/environments/wine.system.test.ts
