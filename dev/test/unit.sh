#!/bin/sh
# Runs one unit test class or method without compiling the other tests or packaging.
# Usage: dev/test/unit.sh CLASS[#METHOD] MAVEN-COMMAND...
set -eu

test=$1
shift
class=${test%%#*}
if [ -z "$class" ]; then
    echo "Name the test to run, for example: make unit T=KvEndpointTest" >&2
    exit 2
fi
case $class in
*IT)
    echo "$class is an integration test. Run it with: make it T=$test" >&2
    exit 2
    ;;
esac

modules=$(find ./*/src/test/java -name "$class.java" | cut -d/ -f2 | sort -u | paste -sd, -)
if [ -z "$modules" ]; then
    echo "No test class matches \"$class\". Expected a class name such as KvEndpointTest." >&2
    exit 2
fi
# Compile only the named test class. scenario-tests uses the test helpers of another module, so it needs all classes.
case $modules in
*scenario-tests*) class='*' ;;
esac
reports=$PWD/target/unit-reports
rm -rf "$reports"
"$@" -Punit -pl "$modules" -am test -Dtest="$test" -Dunit.class="$class" -Dregistry.reports="$reports"
# Maven cannot check this, because the selection leaves most modules without tests.
if ! grep -qs '<testcase' "$reports"/*/TEST-*.xml; then
    echo "No test matches \"$test\". Check the name of the method." >&2
    exit 2
fi
