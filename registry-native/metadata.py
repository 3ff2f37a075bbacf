#!/usr/bin/env python3
"""Merges the output of GraalVM's tracing agent in the directory $1 into the file $2, with one entry per line.

Existing entries are kept, because a trace lacks the last accesses of a process that a test has killed.
The output omits registry's own classes and resources, which ReflectionRules and the hand-written metadata cover.
"""
import json
import re
import sys
from pathlib import Path

OWN = re.compile(r'"registry[./]')


def encode(value):
    return json.dumps(value, sort_keys=True)


def main(directory, output):
    files = list(directory.glob("*/reachability-metadata.json"))
    if not files:
        sys.exit(f"the tracing agent wrote no metadata to {directory}")
    if output.exists():
        files.insert(0, output)
    sections = {"reflection": {}, "resources": {}}
    for file in files:
        traced = json.loads(file.read_text())
        for section, entries in sections.items():
            for entry in traced.get(section, []):
                key = encode(entry.get("type", entry))
                if OWN.search(key):
                    continue
                merged = entries.setdefault(key, {})
                for name, value in entry.items():
                    if isinstance(value, list):
                        members = {encode(member): member for member in merged.get(name, []) + value}
                        merged[name] = [members[member] for member in sorted(members)]
                    else:
                        merged[name] = value
    arrays = (
        f'  "{section}": [\n' + ",\n".join("    " + json.dumps(entries[key]) for key in sorted(entries)) + "\n  ]"
        for section, entries in sections.items()
    )
    output.write_text("{\n" + ",\n".join(arrays) + "\n}\n")


if __name__ == "__main__":
    main(Path(sys.argv[1]), Path(sys.argv[2]))
