#!/bin/sh
# Runs the JavaScript tools on the web UI. The script installs them first if necessary.
#
#   dev/test/ui.sh lint          checks the code and its formatting with ESLint
#   dev/test/ui.sh format        fixes the formatting
#   dev/test/ui.sh test DIR      runs the unit tests, and writes a JUnit report to the absolute path DIR
set -eu
cd "$(dirname "$0")/../../registry-agent"

nodejs=$(../dev/install/nodejs.sh)
PATH=$nodejs:$PWD/node_modules/.bin:$PATH

install_packages() {
    if ! cmp -s package-lock.json node_modules/.installed; then
        npm ci --ignore-scripts --no-audit --no-fund --no-update-notifier --loglevel=error >/dev/null
        cp package-lock.json node_modules/.installed
    fi
}

case ${1-} in
lint)
    install_packages
    eslint --max-warnings=0
    ;;
format)
    install_packages
    eslint --fix --fix-type=layout
    ;;
test)
    mkdir -p "$2/web-ui"
    # If no test matches the pattern, Node.js reports success.
    ls src/test/js/*.test.js >/dev/null
    node --test --test-reporter=spec --test-reporter-destination=stdout \
        --test-reporter=junit --test-reporter-destination="$2/web-ui/TEST-web-ui.xml" src/test/js/*.test.js
    ;;
*)
    echo "usage: $0 lint | format | test DIR" >&2
    exit 2
    ;;
esac
