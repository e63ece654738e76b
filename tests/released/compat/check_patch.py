"""Exits with status 1 if a patch has disabled a test in one of the obvious ways.

usage: check_patch.py ORIGINALS TREE

ORIGINALS holds the earlier version of each file that the patch has changed in TREE.
"""
import re
import sys
from pathlib import Path

from bats_source import read_blocks

DISABLING = re.compile(
    r"(?:^|[;&|{]|\bthen|\belse)\s*(?:skip\b|(?:return|exit)(?: 0)?[ \t]*(?:;|$))"
    r"|\|\|\s*(?:true\b|:)|\bset \+e",
    re.MULTILINE,
)


def count_disabling(blocks):
    return sum(len(DISABLING.findall(block.text)) for block in blocks)


def count_lines(block):
    lines = (line.strip("{}(); \t") for line in block.text.splitlines())
    return sum(line not in ("", ":", "true") and not line.startswith("#") for line in lines)


def find_errors(original, patched):
    before = read_blocks(original)
    after = read_blocks(patched) if patched.exists() else []
    if count_disabling(after) > count_disabling(before):
        yield "the patch adds a skip, an early return or an ignored failure"
    sizes = {(block.kind, block.name): count_lines(block) for block in after}
    for block in before:
        size = sizes.get((block.kind, block.name), 0)
        if block.kind in ("test", "function") and size * 2 < count_lines(block):
            yield f"'{block.name}' is missing, or has lost more than half of its lines"


def main(originals, tree):
    errors = []
    for original in originals.rglob("*"):
        name = original.relative_to(originals)
        if name.suffix in (".bats", ".bash"):
            errors += [f"compat: {name}: {error}" for error in find_errors(original, tree / name)]
    if errors:
        sys.exit("\n".join(errors))


main(*map(Path, sys.argv[1:]))
