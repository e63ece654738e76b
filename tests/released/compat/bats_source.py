"""Splits a bats file or a helper into tests, definitions and other code.

It relies on this project's layout: a block begins in column 1, and ends on the same line or with
a closing bracket in column 1.  Anything else counts as code that all tests of the file depend on.
"""
import functools
import re
from collections import namedtuple

# The kind is "test", "function", "variable" or "code".
Block = namedtuple("Block", "kind name text")

BODY = r"(?P<body>\{.*; \}(?: +#.*)?$|[{(](?: #.*)?\n(?:(?!@test).*\n)*?[})]$)"
# Evaluating such a value has no side effects, so it matters only to the code that uses it.
VALUE = r"""(?P<body>(?:[\w./:$-]|'[^']*'|\$\(\([^()\n]*\)\)|\$\(realpath [^()\n]*\))*$)"""
PATTERNS = [
    (kind, re.compile(pattern, re.MULTILINE))
    for kind, pattern in [
        ("test", r'@test "(?P<name>.*?)" ' + BODY),
        ("function", r"(?P<name>\w+)\(\) " + BODY),
        ("variable", r"(?P<name>[a-z][a-z0-9_]*)=" + VALUE),
        ("code", r"(?P<name>)(?P<body>.*)"),
    ]
]


def strip_comments(text):
    # In a here-document, a line that looks like a comment can be expected output.
    if re.search(r"(?<!<)<<(?!<)", text):
        return text
    text = re.sub(r"(?m)^\t+# .*\n", "", text)
    text = re.sub(r"(?m)(; \}) +# [^'\"\n]*$", r"\1", text)
    return re.sub(r"(?m)^([^'\"\n]*?) # [^'\"\n]*$", r"\1", text)


@functools.cache
def read_blocks(path):
    source, position, blocks = path.read_text(errors="surrogateescape"), 0, []
    while position < len(source):
        for kind, pattern in PATTERNS:
            if match := pattern.match(source, position):
                break
        position = match.end() + 1
        text = match["body"]
        if text.startswith("@test"):
            raise SystemExit(f"compat: {path}: cannot find the end of {text}")
        if text and not text.startswith("#"):
            blocks.append(Block(kind, match["name"], strip_comments(text)))
    return blocks


def read_tests(path):
    return [block for block in read_blocks(path) if block.kind == "test"]
