#!/usr/bin/env python3
"""Runs one step of `make test`, `make verify` or `make it`, and prints a summary instead of the step's output.

    dev/test/test-step.py NAME COMMAND...    runs a step and prints a line for each module
    dev/test/test-step.py --total            prints the total of all steps that have run

The command is `mvn`, or a script that takes the directory for its JUnit reports as its last argument.
The output and the reports of a step are kept in target/test-reports/NAME. With CI=true, a skipped test is a failure.
A step that finds no test fails. Maven cannot check this, because a selection leaves most modules without tests.
"""
import os
import re
import shutil
import subprocess
import sys
import time
from collections import Counter, namedtuple
from pathlib import Path
from xml.etree import ElementTree

REPORTS = Path("target/test-reports")
# Surefire and Failsafe print this line after the last test of a module.
END_OF_MODULE = re.compile(r"Tests run: \d+, Failures: \d+, Errors: \d+, Skipped: \d+\s*$")
MAX_FAILURES = 10
MAX_CAUSE_LINES = 20

Result = namedtuple("Result", "outcome test cause report")


def read_results(directory):
    for report in sorted(directory.rglob("TEST-*.xml")):
        # Surefire copies these characters from the output of a failed test, although XML forbids them.
        xml = re.sub("[\ufffe\uffff]", "?", report.read_text(encoding="utf-8", errors="replace"))
        for test in ElementTree.fromstring(xml).iter("testcase"):
            failure = next((child for child in test if child.tag in ("failure", "error")), None)
            skipped = test.find("skipped")
            if failure is not None:
                yield Result("failed", test, failure.text or failure.get("message", ""), report)
            elif skipped is None:
                yield Result("passed", test, "", report)
            elif os.environ.get("CI") == "true":
                reason = skipped.get("message") or skipped.text or "no reason given"
                yield Result("failed", test, f"skipped, which is not allowed with CI=true: {reason}", report)
            else:
                yield Result("skipped", test, "", report)


def counts(results):
    count = Counter(result.outcome for result in results)
    return f"{count['passed']} passed, {count['failed']} failed, {count['skipped']} skipped"


def repeat_command(result):
    if result.report.parent.name == "web-ui":
        return "make verify-ui"
    name = result.test.get("classname").rsplit(".", 1)[-1].split("$")[0]
    # Parameterized and dynamic tests have a suffix. ArchUnit's rules are fields, which Maven cannot select.
    method = re.match(r"\w*", result.test.get("name"))[0]
    if method and name != "ArchitectureTest":
        name += "#" + method
    target = "it" if (result.report.parent / "failsafe-summary.xml").exists() else "unit"
    return f"make {target} T='{name}'"


def print_failure(result, step_log):
    output = result.report.with_name(result.report.stem[len("TEST-"):] + "-output.txt")
    print(f"\nFAILED {result.test.get('classname')} {result.test.get('name')}")
    for line in result.cause.strip().splitlines()[:MAX_CAUSE_LINES]:
        print("    " + line[:300])
    print(f"  report: {result.report}")
    print(f"  log:    {output if output.exists() else step_log}")
    print(f"  repeat: {repeat_command(result)}")


def run_step(name, command):
    directory = REPORTS / name
    shutil.rmtree(directory, ignore_errors=True)
    directory.mkdir(parents=True)
    is_maven = command[0] == "mvn"
    step_log = directory / ("maven.log" if is_maven else "output.log")
    reports_argument = f"-Dregistry.reports={directory.resolve()}" if is_maven else directory.resolve()
    results = {}
    started = time.monotonic()

    def print_new_modules():
        nonlocal started
        for module in sorted({report.parent for report in directory.glob("*/TEST-*.xml")} - results.keys()):
            results[module] = list(read_results(module))
            print(f"  {module.name:<17} {counts(results[module])} in {time.monotonic() - started:.0f} s", flush=True)
            started = time.monotonic()

    with step_log.open("w", buffering=1) as log, subprocess.Popen(
        [*command, reports_argument],
        stdout=subprocess.PIPE, stderr=subprocess.STDOUT, encoding="utf-8", errors="replace",
    ) as process:
        for line in process.stdout:
            log.write(line)
            if END_OF_MODULE.search(line):
                print_new_modules()
    print_new_modules()

    failures = [result for module in results.values() for result in module if result.outcome == "failed"]
    for failure in failures[:MAX_FAILURES]:
        print_failure(failure, step_log)
    if len(failures) > MAX_FAILURES:
        print(f"\n{len(failures) - MAX_FAILURES} more failures are in {step_log}")
    if failures:
        print()
        print_total()
    elif process.returncode:
        lines = step_log.read_text().splitlines()
        errors = [line for line in lines if not is_maven or re.search(r"\[(ERROR|WARNING)]", line)]
        print("", *errors[:40], f"\nThe step failed. Its complete output is in {step_log}", sep="\n")
    elif not any(results.values()):
        print(f"The step ran no test. Check the selected names and tags. Its complete output is in {step_log}")
    else:
        return 0
    return 1


def print_total():
    print("total: " + counts(read_results(REPORTS)))


if __name__ == "__main__":
    if sys.argv[1:] == ["--total"]:
        print_total()
    elif len(sys.argv) > 2:
        sys.exit(run_step(sys.argv[1], sys.argv[2:]))
    else:
        sys.exit(__doc__)
