"""Checks that saga.schema.json and `sagarun check` accept the same definitions.

usage: saga-schema.py SCHEMA DEFINITION...

Both must accept each DEFINITION.  Then each member of the first definition is removed, or replaced
with other values (with SOAK, all of them), one at a time, and both must agree on the result.  A
schema cannot detect some errors, such as a dependency on a missing step or an invalid jq program,
so it may accept those definitions.  It must never reject a definition that sagarun accepts.
Prints each disagreement, and a line of totals.
"""

import copy
import json
import os
import re
import subprocess
import sys

import jsonschema

VALUES = [None, True, 0, 1, -1, 2.5, 600, 10**20, "", "a", "a-b", "-a", "1m30s", "1.5", "1e3", "5 s",
          "mail:3", "mail:", ":3", "mail:65", "2026-12-24T18:00:00+01:00", "x" * 65, "é", [], [7],
          ["a"], ["a", 7], [404], {}, {"a": "b"}, {"a": 7}, {"signal": "a"}, {"run": "true"}]
NAMES = ["frob", "comment", "version", "x-frob", "x-", "saga", "params", "once", "run", "lock"]
BEYOND = re.compile("no such parameter|is not a valid placeholder|two steps|there is no step|"
                    "depends on itself|only one pivot|no such step|does not come before|"
                    "that step has no 'output'|when: jq: ")


def places(value, path=()):
    """Yields the path of each nested member and element."""
    items = value.items() if isinstance(value, dict) else enumerate(value)
    for key, inner in list(items):
        yield path + (key,)
        if isinstance(inner, (dict, list)):
            yield from places(inner, path + (key,))


def mutants(definition):
    """Yields a description and a copy of the definition for each single change."""
    for number, path in enumerate(places(definition)):
        def changed(change):
            new = copy.deepcopy(definition)
            at = new
            for key in path[:-1]:
                at = at[key]
            change(at, path[-1])
            return new

        where = ".".join(map(str, path))
        yield f"{where} taken out", changed(lambda at, key: at.pop(key))
        for value in VALUES if os.environ.get("SOAK") else VALUES[number % 7::7]:
            yield f"{where} = {json.dumps(value)}", changed(
                lambda at, key, value=value: at.__setitem__(key, value))
        inner = changed(lambda at, key: None)
        for key in path:
            inner = inner[key]
        if isinstance(inner, dict):
            for name in NAMES:
                if name not in inner:
                    yield f"{where} with '{name}'", changed(
                        lambda at, key, name=name: at[key].__setitem__(name, "a"))


def parser_says(definition):
    """Returns the error message of `sagarun check`, or None if the definition is valid."""
    done = subprocess.run(["sagarun", "check", "-"], input=json.dumps(definition), text=True,
                          capture_output=True, check=False)
    if done.returncode not in (0, 65):
        sys.exit(f"sagarun check: exit {done.returncode}: {done.stderr}")
    return done.stderr.strip() if done.returncode else None


def main():
    with open(sys.argv[1], encoding="utf-8") as file:
        schema = json.load(file)
    jsonschema.Draft202012Validator.check_schema(schema)
    validator = jsonschema.Draft202012Validator(schema)
    right = wrong = beyond = differ = 0
    for name in sys.argv[2:]:
        with open(name, encoding="utf-8") as file:
            definition = json.load(file)
        others = mutants(definition) if name == sys.argv[2] else []
        for what, mutant in [("as it is", definition), *others]:
            refused = parser_says(mutant)
            fits = validator.is_valid(mutant)
            if fits == (refused is None) and (fits or what != "as it is"):
                right += fits
                wrong += not fits
            elif fits and BEYOND.search(refused or ""):
                beyond += 1
            else:
                differ += 1
                print(f"{name}: {what}: the schema {'takes' if fits else 'refuses'} it; "
                      f"sagarun: {refused or 'right'}")
    print(f"# {right} right for both, {wrong} wrong for both, {beyond} wrong in a way that no schema "
          f"tells")
    sys.exit(differ > 0)


main()
