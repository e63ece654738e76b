"""Prints "FILE: TEST" for each test of a release that no newer tree has in identical form.

usage: [TEST=PATTERN] select_tests.py TREE NEWER_TREE...

Two tests in files of the same name are identical if these parts are equal, apart from comments:

- their bodies, and the top-level code of the files and of all helpers that they load;
- the functions and variables that this code names, directly or indirectly, and setup and teardown;
- each file or directory that this code names relative to its own location.

TEST instead selects all tests of the matching files, or else the tests with matching names.
The tests in the file omitted-tests are never selected.
"""
import functools
import hashlib
import os
import re
import sys
from pathlib import Path

from bats_source import read_blocks, read_tests

HOOKS = {"setup", "teardown", "setup_file", "teardown_file"}
# Only tests with servers call these functions, and such tests are never selected.
SERVER_ONLY = {"s3_curl", "skip_if_directory_only", "start_minio", "start_s3_server"}
# The name of a test matters unless it is only printed.
READS_NAME = re.compile(r"^(?!.*\becho\b).*BATS_TEST_DESCRIPTION", re.MULTILINE)
LOAD = re.compile(r"(?:^|[\s;])(?:load|source) (?:\S*\$.*?[\w})]\"?/)?([\w./-]+)[\"']?(?:;|$)")
# These lines only load a helper, whose blocks are compared instead, or find an installed server.
IGNORED = re.compile(r"(?:load|source) \S+|PATH\+=:.*/build/\w+/bin(?: #.*)?")
# This matches the literal part of paths such as "$BATS_TEST_DIRNAME/../../man/dlock.1".
RELATIVE_PATH = re.compile(r"(?:\$BATS_TEST_DIRNAME|\$[a-z_]\w*|[})])\"?/([\w./@-]+)")
SERVER_URL = re.compile(r"(?:https?|postgresql)://\S+")


@functools.cache
def digest_path(path):
    if path.is_dir():
        return hash(tuple((child.name, digest_path(child)) for child in sorted(path.iterdir())))
    return hashlib.sha256(path.read_bytes()).digest() if path.exists() else None


@functools.cache
def find_input(directory, relative):
    """Returns the path, or else its directory, because a wildcard may have cut the name short."""
    path = directory / relative
    if not os.path.exists(path) and Path(relative).parent.name not in ("", ".."):
        path = path.parent
    return path.resolve() if os.path.exists(path) else None


class BatsFile:
    def __init__(self, tree, name):
        self.tree, self.path = tree, (tree / "tests" / name).resolve()
        self.sources, self.blocks = [], []
        self.load(self.path)
        self.names = {block.name for block in self.blocks if block.name} - SERVER_ONLY
        self.directories = sorted({source.parent for source in self.sources})

    def load(self, source):
        self.sources.append(source)
        for block in read_blocks(source):
            # This helper is also a script, and only run_examples executes it.
            if source.name == "examples.bash" and block.kind == "code":
                block = block._replace(name="run_examples")
            if block.kind != "test" and not IGNORED.fullmatch(block.text):
                self.blocks.append(block)
            for match in filter(None, map(LOAD.search, block.text.splitlines())):
                for directory in (source.parent, self.path.parent, self.tree):
                    helper = (directory / match[1]).resolve().with_suffix(".bash")
                    if helper.is_file() and helper not in self.sources:
                        self.load(helper)

    @functools.cache
    def find_names(self, text):
        """Returns the names that the text may use, also through "start_$x" or "${x}_stop"."""
        prefixes = tuple(re.findall(r"\b(\w+_)\"?\$", text))
        suffixes = tuple(re.findall(r"(?:[}\"]|\$\d)(_\w+)", text))
        computed = {n for n in self.names if n.startswith(prefixes) or n.endswith(suffixes)}
        return computed | self.names.intersection(re.findall(r"\w+", text))

    @functools.cache
    def digest_inputs(self, text):
        paths = []
        for line in text.splitlines():
            # Helpers are compared by block, and the directory build has only installed programs.
            if not LOAD.search(line) and "/build/" not in line:
                for relative in RELATIVE_PATH.findall(SERVER_URL.sub("", line)):
                    paths += [find_input(directory, relative) for directory in self.directories]
        paths = [path for path in paths if path and path.is_relative_to(self.tree)]
        # A Python program can import the modules next to it.
        paths += [other for p in paths if p.suffix == ".py" for other in p.parent.glob("*.py")]
        # A test that refers to the root can read any file, so it is never identical to another.
        return frozenset(path if path == self.tree else digest_path(path) for path in paths)

    def fingerprint(self, test):
        names, previous = HOOKS, None
        while names != previous:
            used = [block for block in self.blocks if not block.name or block.name in names]
            texts = [test.text] + [block.text for block in used]
            names, previous = names.union(*map(self.find_names, texts)), names
        reads_name = any(map(READS_NAME.search, texts))
        return (reads_name and test.name, test.text, *used, *map(self.digest_inputs, texts))


def fingerprint_tests(tree, name):
    if not (tree / "tests" / name).exists():
        return {}
    file = BatsFile(tree, name)
    return {test.name: file.fingerprint(test) for test in read_tests(file.path)}


def select_changed(tree, names, newer_trees):
    for name in names:
        covered = {f for newer in newer_trees for f in fingerprint_tests(newer, name).values()}
        for test, fingerprint in fingerprint_tests(tree, name).items():
            if fingerprint not in covered:
                yield name, test


def select_matching(tree, names, pattern):
    tests = [(name, test.name) for name in names for test in read_tests(tree / "tests" / name)]
    by_file = [(name, test) for name, test in tests if re.search(pattern, name)]
    return by_file or [(name, test) for name, test in tests if re.search(pattern, test)]


def read_omitted_patterns():
    lines = Path(__file__).with_name("omitted-tests").read_text().splitlines()
    return [re.compile(line) for line in lines if line and not line.startswith("#")]


def main(tree, *newer_trees):
    # The files in tests/build run no program, and those in tests/released need older programs.
    names = [
        f"{path.parent.name}/{path.name}"
        for path in sorted(tree.glob("tests/*/*.bats"))
        if path.parent.name not in ("build", "released")
    ]
    if pattern := os.environ.get("TEST"):
        selected = select_matching(tree, names, pattern)
    else:
        selected = select_changed(tree, names, newer_trees)
    omitted = read_omitted_patterns()
    for name, test in selected:
        line = f"{name}: {test}"
        if not any(pattern.match(line) for pattern in omitted):
            print(line)


main(*(Path(argument).resolve() for argument in sys.argv[1:]))
