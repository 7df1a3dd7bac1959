# SPDX-License-Identifier: Apache-2.0
"""See tests/harness/rows.py."""
import sys

import firn

with firn.open("rows.db") as database:
    if sys.argv[1:]:
        for line in sys.stdin.buffer:
            database.put(*line[:-1].split(b"\t", 1))
        database.compact_range()
    else:
        sys.stdout.buffer.writelines(b"%s\t%s\n" % row for row in database.items())
