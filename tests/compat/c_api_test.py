# SPDX-License-Identifier: Apache-2.0
"""The C API keeps every released function, and covers every method of the public C++ classes."""
import re

from clone import ROOT
from releases import LAST_RELEASE, extract

HEADERS = ROOT / "include/firn"
PREFIXES = {"Database": "firn_", "Transaction": "firn_transaction_", "WriteBatch": "firn_batch_",
            "BulkLoad": "firn_bulk_load_", "ChangeStream": "firn_change_stream_",
            "Iterator": "firn_iterator_"}
# C has no overloads, and only one way to read a value or a range.
RENAMED = {"firn_get_pinned": "firn_get", "firn_scan": "firn_iterator_new",
           "firn_new_iterator": "firn_iterator_new", "firn_set_options": "firn_set_option",
           "firn_get_statistics": "firn_statistics",
           "firn_transaction_scan": "firn_transaction_iterator",
           "firn_transaction_new_iterator": "firn_transaction_iterator"}


def c_declarations(headers=HEADERS):
    text = " ".join((headers / "c.h").read_text().split())
    return {name: declaration
            for declaration, name in re.findall(r"FIRN_API ([^;]*?\b(firn_\w+)\(.*?\));", text)}


def test_released_functions_keep_their_signatures(tmp_path):
    released = c_declarations(extract(LAST_RELEASE, tmp_path, "include") / "include/firn")
    assert released and set(released.values()) - set(c_declarations().values()) == set()


def test_every_public_method_has_a_c_function():
    text = "".join(header.read_text() for header in HEADERS.glob("*.h"))
    declared = c_declarations()
    for name, prefix in PREFIXES.items():
        public = re.search(rf"^class {name} \{{(.*?)^(\}};| private:)", text, re.M | re.S)[1]
        methods = set(re.findall(r"(?m)^  (?:\[\[nodiscard\]\] )?[\w:<>&*, ]+ ([A-Z]\w+)\(", public))
        assert methods
        for method in methods - {name}:
            function = prefix + re.sub(r"(?<=[a-z])(?=[A-Z])", "_", method).lower()
            assert RENAMED.get(function, function) in declared
