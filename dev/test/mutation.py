#!/usr/bin/env python3
"""Runs PIT on a package or class, and lists the mutants that no fast unit test of its module detects.

    dev/test/mutation.py PACKAGE-OR-CLASS TESTS MAVEN-COMMAND...

TESTS is a comma-separated list of test class names or patterns. If it is empty, the tests in the same package run.
"""
import shutil
import subprocess
import sys
from pathlib import Path
from xml.etree import ElementTree

REPORTS = Path("target/mutation")


def run_pit(target, tests, maven):
    path = target.replace(".", "/")
    sources = [*Path().glob(f"*/src/main/java/{path}.java"), *Path().glob(f"*/src/main/java/{path}/*.java")] if path else []
    if not sources:
        sys.exit(f'No package or class is named "{target}". Expected a name such as: make mutation P=registry.server.kv')
    is_class = sources[0].match(f"{path}.java")
    package = target.rpartition(".")[0] if is_class else target
    classes = f"{target},{target}$*" if is_class else f"{target}.*"
    patterns = ",".join(f"registry.*.{name}" for name in tests.split(",")) if tests else f"{package}.*"

    shutil.rmtree(REPORTS, ignore_errors=True)
    REPORTS.mkdir(parents=True)
    log = REPORTS / "maven.log"
    print(f"mutating {target}; the progress is in {log}", flush=True)
    command = [*maven, "-Pmutation", "-pl", sources[0].parts[0], "-am", "test-compile", "pitest:mutationCoverage",
               f"-DtargetClasses={classes}", f"-DtargetTests={patterns}"]
    with log.open("w") as output:
        if subprocess.call(command, stdout=output, stderr=subprocess.STDOUT) or not (REPORTS / "mutations.xml").exists():
            sys.exit(f"PIT wrote no report. Check that the tests exist and pass; see {log}")


def print_report():
    mutants = list(ElementTree.parse(REPORTS / "mutations.xml").iter("mutation"))
    missed = [mutant for mutant in mutants if mutant.get("detected") != "true"]
    for mutant in sorted(missed, key=lambda each: (each.findtext("sourceFile"), int(each.findtext("lineNumber")))):
        print(f"{mutant.findtext('sourceFile')}:{mutant.findtext('lineNumber')}: {mutant.get('status')}:",
              mutant.findtext("description"))
    print(f"detected {len(mutants) - len(missed)} of {len(mutants)} mutants; see {REPORTS}/index.html")


if __name__ == "__main__":
    if len(sys.argv) < 4:
        sys.exit(__doc__)
    run_pit(sys.argv[1], sys.argv[2], sys.argv[3:])
    print_report()
