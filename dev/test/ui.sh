#!/bin/sh
# Runs the JavaScript tools on the web UI. The script installs them first if necessary.
#
#   dev/test/ui.sh lint          runs ESLint and TypeScript, and checks that vendor/preact.js is current
#   dev/test/ui.sh format        fixes the formatting
#   dev/test/ui.sh vendor        rebuilds vendor/preact.js from the versions in registry-agent/package.json
#   dev/test/ui.sh test DIR      runs the unit tests, and writes a JUnit report to the absolute path DIR
set -eu
cd "$(dirname "$0")/../../registry-agent"

nodejs=$(../dev/install/nodejs.sh)
PATH=$nodejs:$PWD/node_modules/.bin:$PATH
vendored=src/main/resources/registry/agent/ui/vendor/preact.js

install_packages() {
    if ! cmp -s package-lock.json node_modules/.installed; then
        npm ci --ignore-scripts --no-audit --no-fund --no-update-notifier --loglevel=error >/dev/null
        cp package-lock.json node_modules/.installed
    fi
}

bundle_preact() {
    esbuild --bundle --format=esm --minify --log-level=warning <<'EOF'
import htm from 'htm';
import {h} from 'preact';
export const html = htm.bind(h);
export {render} from 'preact';
export * from 'preact/hooks';
EOF
}

case ${1-} in
lint)
    install_packages
    eslint --max-warnings=0
    tsc
    if ! bundle_preact | cmp -s - "$vendored"; then
        echo "vendor/preact.js does not match registry-agent/package.json. To rebuild it: dev/test/ui.sh vendor" >&2
        exit 1
    fi
    ;;
format)
    install_packages
    eslint --fix --fix-type=layout
    ;;
vendor)
    install_packages
    bundle_preact >"$vendored"
    ;;
test)
    mkdir -p "$2/web-ui"
    # If no test matches the pattern, Node.js reports success.
    ls src/test/js/*.test.js >/dev/null
    node --test --test-reporter=spec --test-reporter-destination=stdout \
        --test-reporter=junit --test-reporter-destination="$2/web-ui/TEST-web-ui.xml" src/test/js/*.test.js
    ;;
*)
    echo "usage: $0 lint | format | vendor | test DIR" >&2
    exit 2
    ;;
esac
